<?php
// The loop of the steady PHP programs, as in steady.py.

function repeat(string $name, int $pause_ms, callable $operation)
{
    $url = parse_url(explode(' ', getenv('REDIS_URLS'))[0]);
    $redis = new Redis();
    $redis->connect($url['host'], $url['port']);
    $redis->select((int) substr($url['path'], 1));
    for ($number = 0; !$redis->exists('stop'); $number++) {
        $redis->hIncrBy("runs:$name", $number, crc32(json_encode($operation($number))));
        usleep(1000 * $pause_ms);
    }
    echo "runs:$name $number\n";
}
