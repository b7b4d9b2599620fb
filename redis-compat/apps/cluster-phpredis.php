<?php
// Use phpredis's cluster client until the key "stop" exists.

const NAME = 'phpredis';

function expect($actual, $expected)
{
    // phpredis returns false for an error reply.
    if ($actual === false) {
        throw new RedisClusterException('an error reply');
    }
    if ($actual !== $expected) {
        echo 'wrong reply: ', json_encode([$actual, $expected]), "\n";
        exit(1);
    }
}

function one_round($client, $value)
{
    for ($i = 0; $i < 30; $i++) {
        expect($client->set(NAME . ":$i", $value), true);
        expect($client->get(NAME . ":$i"), $value);
    }
    $key = '{' . NAME . $value . '}';
    expect($client->multi()->setex($key, 60, $value)->get($key)->exec(),
        [true, $value]);
    expect($client->eval("return redis.call('GET', KEYS[1])", [$key], 1),
        $value);
}

preg_match_all('~//([^/]+)~', getenv('REDIS_URLS'), $seeds);
$client = new RedisCluster(null, $seeds[1]);
for ($number = 1, $errors = 0;; $number++) {
    try {
        one_round($client, (string) $number);
        $client->hSet('progress', NAME, "$number $errors");
        if ($client->exists('stop')) {
            break;
        }
    } catch (RedisClusterException $error) {
        echo $error->getMessage(), "\n";
        if ($client->getMode() === Redis::MULTI) {
            $client->discard();
        }
        $errors++;
    }
    usleep(50000);
}
