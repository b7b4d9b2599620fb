<?php
// Laravel's cache, locks, limiters and queue, through phpredis. Each process
// is an application on its own node.

require 'Illuminate/autoload.php';

use Illuminate\Contracts\Debug\ExceptionHandler;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Application;
use Illuminate\Queue\WorkerOptions;

const ROUNDS = 10;

class Square implements ShouldQueue
{
    use Illuminate\Queue\InteractsWithQueue;

    public $tries = 2;

    public function __construct(public int $number)
    {
    }

    public function handle()
    {
        if ($this->number % 10 == 0 && $this->attempts() == 1) {
            return $this->release();
        }
        app('redis')->rpush('squares', $this->number ** 2);
    }
}

class FatalErrors implements ExceptionHandler
{
    public function report(Throwable $e)
    {
        echo $e;
        exit(1);
    }

    public function shouldReport(Throwable $e)
    {
        return true;
    }

    public function render($request, Throwable $e)
    {
        $this->report($e);
    }

    public function renderForConsole($output, Throwable $e)
    {
        $this->report($e);
    }
}

// The settings are those of a new Laravel project.
function application(int $node): Application
{
    $urls = explode(' ', getenv('REDIS_URLS'));
    $server = ['url' => preg_replace('/^redis:/', 'tcp:', $urls[$node % count($urls)])];
    $app = new Application(getcwd());
    $app->instance('config', new Illuminate\Config\Repository([
        'database' => ['redis' => [
            'client' => 'phpredis',
            'options' => ['prefix' => 'laravel_database_'],
            'default' => $server,
        ]],
        'cache' => [
            'default' => 'redis',
            'prefix' => 'laravel_cache',
            'stores' => ['redis' => ['driver' => 'redis']],
        ],
        'queue' => [
            'default' => 'redis',
            'connections' => ['redis' => [
                'driver' => 'redis',
                'queue' => 'default',
                'retry_after' => 90,
                'block_for' => $node == 2 ? 1 : null,
            ]],
        ],
    ]));
    $app->instance(ExceptionHandler::class, new FatalErrors());
    $app->register(Illuminate\Redis\RedisServiceProvider::class);
    $app->register(Illuminate\Cache\CacheServiceProvider::class);
    $app->register(Illuminate\Bus\BusServiceProvider::class);
    $app->register(Illuminate\Queue\QueueServiceProvider::class);
    $app->boot();
    return $app;
}

function check($actual, $expected)
{
    if ($actual !== $expected) {
        throw new Exception(
            'expected ' . json_encode($expected) . ', got ' . json_encode($actual));
    }
}

function start(string $role, array $nodes): array
{
    return array_map(
        fn ($node) => proc_open([PHP_BINARY, __FILE__, $role, $node], [], $pipes),
        $nodes);
}

function await(array $processes)
{
    foreach ($processes as $process) {
        check(proc_close($process), 0);
    }
}

function test_cache($here, $there)
{
    $values = ['a' => ['x' => 1], 'b' => 'two', 'c' => true];
    check($here->putMany($values, 600), true);
    check($there->many(['a', 'b', 'c']), $values);
    check([$there->add('a', 'other', 600), $there->add('d', 'new', 600)], [false, true]);
    check($here->remember('d', 600, fn () => 'computed'), 'new');
    check([$here->increment('n', 5), $there->decrement('n')], [5, 4]);
    $here->tags(['people', 'authors'])->put('ann', 'Ann', 600);
    $here->tags(['people', 'artists'])->forever('bob', 'Bob');
    $there->tags('authors')->flush();
    check($here->tags(['people', 'authors'])->get('ann'), null);
    check($there->tags(['people', 'artists'])->get('bob'), 'Bob');
    check([$there->flush(), $here->get('a')], [true, null]);
}

function compete(Application $app)
{
    $cache = $app['cache'];
    $bump = fn ($key) => $cache->forever($key, $cache->get($key, 0) + 1);
    for ($round = 0; $round < ROUNDS; $round++) {
        $cache->lock('lock', 600)->block(600, fn () => $bump('locked'));
        $app['redis']->funnel('funnel')->limit(1)->block(600)
            ->then(fn () => $bump('funnelled'));
        $app['redis']->throttle('throttle')->allow(7)->every(600)->block(0)
            ->then(fn () => $cache->increment('allowed'), fn () => null);
    }
}

function test_locks($here, $there)
{
    $lock = $here->lock('report', 600);
    check([$lock->get(), $there->lock('report', 600)->get()], [true, false]);
    check($there->lock('report')->release(), false);
    check($there->restoreLock('report', $lock->owner())->release(), true);
    await(start('compete', [1, 2, 3, 4]));
    check(array_map('intval', $here->many(['locked', 'funnelled', 'allowed'])),
          ['locked' => 4 * ROUNDS, 'funnelled' => 4 * ROUNDS, 'allowed' => 7]);
}

function work(Application $app)
{
    while (!$app['cache']->get('stop')) {
        $app['queue.worker']->runNextJob('redis', 'default', new WorkerOptions(sleep: 0.05));
    }
}

function test_queue(Application $app)
{
    $workers = start('work', [1, 2, 3]);
    $jobs = array_map(fn ($n) => new Square($n), range(0, 59));
    array_map([$app['queue'], 'push'], array_slice($jobs, 0, 20));
    $app['queue']->bulk(array_slice($jobs, 20, 20));
    array_map(fn ($job) => $app['queue']->later(1, $job), array_slice($jobs, 40));
    while ($app['queue']->size() > 0) {
        usleep(20000);
    }
    $app['cache']->forever('stop', true);
    await($workers);
    $squares = array_map('intval', $app['redis']->lrange('squares', 0, -1));
    sort($squares);
    check($squares, array_map(fn ($n) => $n ** 2, range(0, 59)));
}

// Until the key "stop" exists, run a job and update a tagged page under a lock.
function steady(Application $app, Application $other, int $pause_ms)
{
    require __DIR__ . '/steady.php';
    repeat('laravel', $pause_ms, function (int $number) use ($app, $other) {
        $app['queue']->push(new Square($number));
        while ($app['queue']->size() > 0) {
            $other['queue.worker']->runNextJob('redis', 'default', new WorkerOptions(sleep: 0.05));
        }
        check($app['redis']->lpop('squares'), (string) ($number ** 2));
        $pages = fn ($side) => $side['cache']->tags(['pages', 'shop' . $number % 3]);
        if ($number % 20 == 0) {
            $other['cache']->tags('pages')->flush();
        }
        $page = $app['cache']->lock('render', 600)->block(
            600, fn () => $pages($app)->rememberForever('home', fn () => "page $number"));
        check($pages($other)->get('home'), $page);
        return $page;
    });
}

if ($argc > 1 && $argv[1] == 'steady') {
    steady(application(0), application(1), $argv[2]);
} elseif ($argc > 1) {
    ['compete' => 'compete', 'work' => 'work'][$argv[1]](application($argv[2]));
} else {
    $other = application(4);
    $app = application(0);
    test_cache($app['cache'], $other['cache']);
    test_locks($app['cache'], $other['cache']);
    test_queue($app);
}
