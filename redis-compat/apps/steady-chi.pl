# CHI, Perl's cache: two processes' views of a namespace with an index of keys.
# The argument is the time between operations, in ms. See steady.py.
use strict;
use warnings;
use CHI;
use Compress::Zlib qw(crc32);
use Redis;
use Time::HiRes qw(sleep);

sub connection {
    my @urls = split ' ', $ENV{REDIS_URLS};
    my ($server, $db) = $urls[$_[0] % @urls] =~ m{//(.*)/(\d+)};
    my $redis = Redis->new(server => $server);
    $redis->select($db);
    return $redis;
}

my $redis = connection(0);
my @caches = map {
    CHI->new(driver => 'Redis', redis => connection($_), namespace => 'pages',
             on_get_error => 'die', on_set_error => 'die')
} 0, 1;
my ($number, %expected) = 0;
until ($redis->exists('stop')) {
    my ($here, $there) = @caches[$number % 2, 1 - $number % 2];
    my $key = 'page' . $number**2 % 31;
    if ($number % 40 == 0) {
        $there->clear;
        %expected = ();
    }
    $expected{$key} //= "text $number";
    $here->compute($key, '1 day', sub { "text $number" });
    my $found = join ',', @{$there->get_multi_arrayref([sort $there->get_keys])};
    $found eq join ',', @expected{sort keys %expected} or die "found $found";
    $redis->hincrby('runs:chi', $number++, crc32($found));
    sleep $ARGV[0] / 1000;
}
print "runs:chi $number\n";
