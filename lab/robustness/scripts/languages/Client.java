// java -cp /usr/share/java/axmlrpc.jar Client.java HOST:PORT NAME, with SURFSTORE_TOKEN and SURFSTORE_CA set.
// Debian: default-jdk-headless, libaxmlrpc-java.
import de.timroes.axmlrpc.XMLRPCClient;
import java.io.FileInputStream;
import java.net.URI;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.util.List;
import java.util.Map;
import javax.net.ssl.TrustManagerFactory;

public class Client {
    public static void main(String[] args) throws Exception {
        String address = args[0], name = args[1];
        var authorities = KeyStore.getInstance(KeyStore.getDefaultType());
        authorities.load(null);
        try (var file = new FileInputStream(System.getenv("SURFSTORE_CA"))) {
            // While the authority is being replaced, the file holds two.
            for (var authority : CertificateFactory.getInstance("X.509").generateCertificates(file))
                authorities.setCertificateEntry("ca" + authorities.size(), authority);
        }
        var trust = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
        trust.init(authorities);
        var store = new XMLRPCClient(URI.create("https://" + address + "/RPC2").toURL());
        store.installCustomTrustManagers(trust.getTrustManagers());
        store.setLoginData("java", System.getenv("SURFSTORE_TOKEN"));

        store.call("surfstore.updatefile", name, 1, List.of("h"));
        var files = (Map<?, ?>) store.call("surfstore.getfileinfomap");
        System.out.println(((Object[]) files.get(name))[0]);
    }
}
