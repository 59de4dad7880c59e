<?php
// The part of Scripts/scenarios/real-clients that uses phpredis. The argument is a server's port, or "version".
// `Program` in client_libraries.py describes the input and the output.

function connect(int $port): Redis {
    $client = new Redis();
    $client->connect('127.0.0.1', $port);
    return $client;
}

function call(Redis $client, string $form, string $key, array $words): array {
    if ($form === 'pipeline') $client->pipeline();
    if ($form === 'transaction') $client->multi();
    foreach ($words as $word) {
        $reply = $word === 'read' ? $client->strlen($key) : $client->append($key, "$word ");
    }
    return $form === 'single' ? [$reply] : ($client->exec() ?: array_fill(0, count($words), false));
}

// Each of these must throw. A program that gets false instead continues with a wrong result.
function mistakes(): array {
    return [
        'eval' => fn($client) => $client->eval('return 1'),
        'evalSha' => fn($client) => $client->evalSha(sha1('return 1')),
        'script' => fn($client) => $client->script('load', 'return 1'),
        'hIncrBy' => fn($client) => $client->hIncrBy('hash', 'field', 1),
        'rPush' => fn($client) => $client->rPush('list', 'job'),
        'sAdd' => fn($client) => $client->sAdd('set', 'member'),
        'zAdd' => fn($client) => $client->zAdd('sorted', 1, 'member'),
        'xAdd' => fn($client) => $client->xAdd('stream', '*', ['field' => 1]),
        'flushDB' => function ($client) {
            try {
                $client->select(1);
            } catch (RedisException) {
                // The connection must be safe even if the program ignores this.
            }
            return $client->flushDB();
        },
    ];
}

if ($argv[1] === 'version') exit(phpversion('redis') . ' on PHP ' . PHP_VERSION . "\n");
$port = (int) $argv[1];
$client = null;
while (($line = fgets(STDIN)) !== false) {
    $words = explode(' ', trim($line));
    $form = array_shift($words);
    $key = array_shift($words);
    try {
        if ($form === 'mistake') {
            $outcome = '+ ' . json_encode(mistakes()[$key](connect($port)));
        } else {
            $client ??= connect($port);
            $client->clearLastError();
            $marks = array_map(fn($reply) => is_int($reply) ? '+' : '-', call($client, $form, $key, $words));
            $outcome = implode($marks) . ' ' . $client->getLastError();
        }
    } catch (RedisException $error) {
        // An exception ends a web request, and the next request connects again.
        $client = null;
        $outcome = str_repeat('-', max(1, count($words))) . ' ' . $error->getMessage();
    }
    echo strtr($outcome, "\r\n\0", '   '), "\n";
}
