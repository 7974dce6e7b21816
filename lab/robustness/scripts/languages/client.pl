# perl client.pl HOST:PORT NAME, with SURFSTORE_TOKEN and SURFSTORE_CA set.
# Debian: librpc-xml-perl, liblwp-protocol-https-perl.
use strict;
use warnings;
use RPC::XML::Client;

my ($address, $name) = @ARGV;
my $store = RPC::XML::Client->new("https://$address/RPC2",
    useragent => [ssl_opts => {SSL_ca_file => $ENV{SURFSTORE_CA}, verify_hostname => 1}]);
$store->request->authorization_basic('perl', $ENV{SURFSTORE_TOKEN});

sub call {
    my $answer = $store->send_request(@_);
    die "$answer\n" unless ref $answer;
    die $answer->string . "\n" if $answer->is_fault;
    return $answer->value;
}

call('surfstore.updatefile', RPC::XML::string->new($name), 1, ['h']);
print call('surfstore.getfileinfomap')->{$name}[0], "\n";
