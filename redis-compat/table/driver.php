<?php
// phpredis in the table of clients. See ../README.

function say(...$words)
{
    echo json_encode($words) . "\n";
}

function connect($mode, ...$seeds)
{
    if ($mode !== 'sentinel') {
        $client = new RedisCluster(null, $seeds);
        if ($mode === 'replicas') {
            $client->setOption(RedisCluster::OPT_SLAVE_FAILOVER,
                RedisCluster::FAILOVER_DISTRIBUTE);
        }
        return $client;
    }
    [$host, $port] = explode(':', $seeds[array_rand($seeds)]);
    $sentinel = new RedisSentinel(['host' => $host, 'port' => (int) $port]);
    $client = new Redis();
    $client->connect(...$sentinel->getMasterAddrByName('mymaster'));
    return $client;
}

// Subscribing blocks, and the application must repeat it after an error.
function listen($arguments, $channel)
{
    for ($parent = posix_getppid(); $parent === posix_getppid(); usleep(500000)) {
        try {
            connect(...$arguments)->subscribe([$channel],
                fn ($client, $name, $text) => say('message', $text));
        } catch (Exception $error) {
            error_log($error->getMessage());
        }
    }
    exit;
}

function scan($client, $match)
{
    $keys = [];
    $nodes = $client instanceof Redis ? [[]] : array_chunk($client->_masters(), 1);
    foreach ($nodes as $node) {
        $cursor = null;
        do {
            array_push($keys, ...($client->scan($cursor, ...[...$node, $match, 100]) ?: []));
        } while ($cursor);
    }
    return $keys;
}

$arguments = array_slice($argv, 1);
$client = null;
while ($line = fgets(STDIN)) {
    [$id, $verb, $key, $text] = array_pad(explode(' ', trim($line)), 4, '');
    try {
        $client ??= connect(...$arguments);
        say($id, match ($verb) {
            'version' => phpversion('redis'),
            'incr', 'get' => $client->$verb($key),
            'multi' => $client->multi()->incr($key)->get($key)->exec(),
            'script' => $client->eval("return redis.call('GET', KEYS[1])", [$key], 1),
            'scan' => scan($client, $key),
            'subscribe' => pcntl_fork() ?: listen($arguments, $key),
            'publish' => $client->publish($key, $text),
        });
    } catch (Throwable $error) {
        say($id, null, $error->getMessage());
        // With Sentinel, the application must look for the master itself.
        if (!$client instanceof RedisCluster) {
            $client = null;
        } elseif ($client->getMode() === Redis::MULTI) {
            $client->discard();
        }
    }
}
