// The members of Kubernetes objects that the manifests use, with the defaults that the API server has added.

export type Labels = Readonly<Record<string, string>>;

export interface ApiObject<Spec = unknown> {
  readonly kind: string;
  readonly metadata: { readonly name: string };
  readonly spec: Spec;
  readonly data?: Labels;
}

interface Probe {
  readonly httpGet: { readonly path: string; readonly port: string; readonly scheme: string };
  readonly timeoutSeconds: number;
}

export type ProbeName = 'startupProbe' | 'livenessProbe' | 'readinessProbe';

interface Container extends Partial<Record<ProbeName, Probe>> {
  readonly name: string;
  readonly image: string;
  readonly command?: readonly string[];
  readonly args: readonly string[];
  readonly env?: readonly {
    readonly name: string;
    readonly value?: string;
    readonly valueFrom?: {
      readonly secretKeyRef?: { readonly name: string; readonly key: string };
      readonly fieldRef?: { readonly fieldPath: string };
    };
  }[];
  readonly ports?: readonly { readonly name: string; readonly containerPort: number }[];
  readonly volumeMounts: readonly {
    readonly name: string;
    readonly mountPath: string;
    readonly readOnly?: boolean;
  }[];
}

interface Projection {
  readonly name: string;
  readonly items?: readonly { readonly key: string; readonly path: string }[];
}

export interface Volume {
  readonly name: string;
  readonly persistentVolumeClaim?: { readonly claimName: string };
  readonly projected?: {
    readonly defaultMode: number;
    readonly sources: readonly { readonly configMap?: Projection; readonly secret?: Projection }[];
  };
}

export interface PodTemplate {
  readonly metadata: { readonly labels?: Labels };
  readonly spec: {
    readonly containers: readonly [Container];
    readonly volumes: readonly Volume[];
    readonly securityContext: Readonly<Record<'runAsUser' | 'runAsGroup' | 'fsGroup', number>>;
    readonly terminationGracePeriodSeconds: number;
  };
}

export interface PodObject extends PodTemplate {
  readonly metadata: {
    readonly name: string;
    readonly uid: string;
    readonly labels: Labels;
    readonly deletionTimestamp?: string;
  };
  readonly spec: PodTemplate['spec'] & { readonly nodeName?: string };
  readonly status: { readonly conditions?: readonly { readonly type: string; readonly status: string }[] };
}

export interface Specs {
  readonly StatefulSet: {
    readonly serviceName: string;
    readonly replicas: number;
  };
  readonly Service: { readonly selector: Labels; readonly publishNotReadyAddresses?: boolean };
  readonly Job: { readonly template: PodTemplate };
  readonly ConfigMap: undefined;
  readonly Secret: undefined;
}
