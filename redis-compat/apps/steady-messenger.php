<?php
// Symfony Messenger: a stream with two consumers, and delayed messages.
// The argument is the time between operations, in ms.

require 'Symfony/Component/Messenger/autoload.php';
require_once 'Symfony/Component/Messenger/Bridge/Redis/autoload.php';
require __DIR__ . '/steady.php';

use Symfony\Component\Messenger\Bridge\Redis\Transport\Connection;
use Symfony\Component\Messenger\Bridge\Redis\Transport\RedisTransport;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Stamp\DelayStamp;

function transport(int $node): RedisTransport
{
    $urls = explode(' ', getenv('REDIS_URLS'));
    $url = $urls[$node % count($urls)];
    return new RedisTransport(Connection::fromDsn(dirname($url), [
        'dbindex' => (int) basename($url),
        'consumer' => "consumer$node",
        'delete_after_ack' => true,
    ]));
}

$transports = array_map('transport', [0, 1, 2]);
repeat('messenger', $argv[1], function (int $number) use ($transports) {
    $sent = ["order $number", "reminder $number"];
    $transports[0]->send(new Envelope((object) ['text' => $sent[0]]));
    $transports[0]->send(new Envelope((object) ['text' => $sent[1]], [new DelayStamp(2)]));
    $received = [];
    for ($turn = $number; count($received) < count($sent); $turn++) {
        usleep(2000);
        $consumer = $transports[1 + $turn % 2];
        foreach ($consumer->get() as $envelope) {
            $received[] = $envelope->getMessage()->text;
            $consumer->ack($envelope);
        }
    }
    if ($received !== $sent) {
        throw new Exception("operation $number received " . json_encode($received));
    }
    return $received;
});
