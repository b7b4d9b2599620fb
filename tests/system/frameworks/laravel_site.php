<?php
// Each page is cached, and each job runs. Like `artisan queue:work`, the worker
// keeps its connections and only reports errors.

require 'Illuminate/autoload.php';
require 'Predis/autoload.php';

use Illuminate\Contracts\Debug\ExceptionHandler;

class Touch implements Illuminate\Contracts\Queue\ShouldQueue
{
    public function __construct(public int $number)
    {
    }

    public function handle()
    {
        touch("job-$this->number");
    }
}

class Handler extends Illuminate\Foundation\Exceptions\Handler
{
    public function report(Throwable $error)
    {
        fwrite(STDERR, "$error\n");
    }
}

// Laravel turns warnings into exceptions, which Predis does not retry.
set_error_handler(function ($level, $message, $file, $line) {
    if (error_reporting() & $level & ~E_DEPRECATED) {
        throw new ErrorException($message, 0, $level, $file, $line);
    }
});

// Apart from `database`, the settings are those of a new project.
$app = new Illuminate\Foundation\Application(getcwd());
$app->instance('config', new Illuminate\Config\Repository([
    'database' => eval('return [' . file_get_contents('config/database.php') . '];'),
    'cache' => ['default' => 'redis', 'stores' => ['redis' => [
        'driver' => 'redis', 'connection' => 'cache', 'lock_connection' => 'default']]],
    'queue' => ['default' => 'redis', 'connections' => ['redis' => [
        'driver' => 'redis', 'connection' => 'default', 'queue' => 'default',
        'retry_after' => 90]]],
]));
$app->instance(ExceptionHandler::class, new Handler($app));
$app->register(Illuminate\Redis\RedisServiceProvider::class);
$app->register(Illuminate\Cache\CacheServiceProvider::class);
$app->register(Illuminate\Bus\BusServiceProvider::class);
$app->register(Illuminate\Queue\QueueServiceProvider::class);
$app->boot();
eval(file_get_contents('app/Providers/AppServiceProvider.php'));

while ($argc > 1) {
    $app['queue.worker']->runNextJob(
        'redis', 'default', new Illuminate\Queue\WorkerOptions(sleep: 0.02));
}
$worker = proc_open([PHP_BINARY, __FILE__, 'work'], [1 => STDERR], $pipes);
for ($number = 0; ; $number++) {
    $app['cache']->put('page', "page $number", 600);
    if ($app['cache']->get('page') !== "page $number") {
        throw new Exception('a read missed');
    }
    $app['queue']->push(new Touch($number));
    while (!file_exists("job-$number")) {
        usleep(10000);
    }
    echo "$number\n";
}
