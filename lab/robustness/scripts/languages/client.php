<?php
// php client.php HOST:PORT NAME, with SURFSTORE_TOKEN and SURFSTORE_CA set. Debian: php-cli, php-curl, php-xmlrpc.
[, $address, $name] = $argv;
$store = curl_init("https://$address/RPC2");
curl_setopt_array($store, [
    CURLOPT_USERPWD => 'php:' . getenv('SURFSTORE_TOKEN'),
    CURLOPT_CAINFO => getenv('SURFSTORE_CA'),
    CURLOPT_HTTPHEADER => ['Content-Type: text/xml'],
    CURLOPT_RETURNTRANSFER => true,
]);

function call($store, string $method, ...$params)
{
    $options = ['encoding' => 'utf-8', 'escaping' => 'markup'];
    curl_setopt($store, CURLOPT_POSTFIELDS, xmlrpc_encode_request($method, $params, $options));
    $body = curl_exec($store);
    if ($body === false) throw new Exception(curl_error($store));
    $answer = xmlrpc_decode($body, 'utf-8');
    if (is_array($answer) && xmlrpc_is_fault($answer)) throw new Exception($answer['faultString']);
    return $answer;
}

call($store, 'surfstore.updatefile', $name, 1, ['h']);
echo call($store, 'surfstore.getfileinfomap')[$name][0], "\n";
