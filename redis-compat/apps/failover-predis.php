<?php
// Predis through SENTINELS, with a client for each request. One that has not
// written reads from a replica. See README.
error_reporting(E_ALL & ~E_DEPRECATED);
require 'Predis/Autoloader.php';
Predis\Autoloader::register();

function client() {
    return new Predis\Client(
        array_map(fn($address) => "tcp://$address?timeout=1",
                  explode(' ', getenv('SENTINELS'))),
        ['replication' => 'sentinel', 'service' => 'mymaster',
         'parameters' => ['read_write_timeout' => 2]]);
}

for ($round = 1; ; $round++) {
    $start = microtime(true);
    try {
        client()->set('predis', $round);
        if (client()->get('predis') != $round) throw new Exception('stale read');
        printf("ok %f %f\n", $start, microtime(true));
    } catch (Exception $error) {
        echo "error {$error->getMessage()}\n";
    }
    usleep(50000);
}
