/* cc client.c $(xmlrpc-c-config client --libs) && ./a.out HOST:PORT NAME, with SURFSTORE_TOKEN and SURFSTORE_CA set.
   Debian: libxmlrpc-core-c3-dev, libcurl4-openssl-dev. */
#include <stdio.h>
#include <stdlib.h>
#include <xmlrpc-c/base.h>
#include <xmlrpc-c/client.h>

static xmlrpc_env env;

static void check(void) {
  if (!env.fault_occurred) return;
  fprintf(stderr, "%s\n", env.fault_string);
  exit(1);
}

int main(int argc, char **argv) {
  const char *token = getenv("SURFSTORE_TOKEN");
  if (argc != 3 || token == NULL) return 2;
  const char *name = argv[2];
  char url[300];
  snprintf(url, sizeof url, "https://%s/RPC2", argv[1]);

  struct xmlrpc_curl_xportparms curl = {.cainfo = getenv("SURFSTORE_CA")};
  struct xmlrpc_clientparms options = {
      .transport = "curl", .transportparmsP = &curl, .transportparm_size = XMLRPC_CXPSIZE(cainfo)};
  xmlrpc_env_init(&env);
  xmlrpc_client_init2(&env, XMLRPC_CLIENT_NO_FLAGS, "c", "1", &options, XMLRPC_CPSIZE(transportparm_size));
  check();
  xmlrpc_server_info *store = xmlrpc_server_info_new(&env, url);
  check();
  xmlrpc_server_info_set_basic_auth(&env, store, "c", token);
  check();

  xmlrpc_client_call_server(&env, store, "surfstore.updatefile", "(si(s))", name, 1, "h");
  check();
  xmlrpc_value *files = xmlrpc_client_call_server(&env, store, "surfstore.getfileinfomap", "()");
  check();
  xmlrpc_int32 version;
  xmlrpc_decompose_value(&env, files, "{s:(i*),*}", name, &version);
  check();
  printf("%d\n", version);
  return 0;
}
