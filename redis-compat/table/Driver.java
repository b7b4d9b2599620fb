// Jedis in the table of clients. See ../README.

import com.google.gson.Gson;
import java.time.Duration;
import java.util.*;
import java.util.function.Supplier;
import redis.clients.jedis.*;
import redis.clients.jedis.util.JedisClusterCRC16;

public class Driver {
    private static final Gson JSON = new Gson();
    private final UnifiedJedis client;
    private final JedisSentinelPool sentinels; // null in cluster mode

    private Driver(String mode, Set<HostAndPort> seeds) {
        var config = DefaultJedisClientConfig.builder().build();
        var pool = new ConnectionPoolConfig();

        pool.setMaxTotal(32); // each listener holds a connection
        if (mode.equals("sentinel")) {
            client = new JedisSentineled("mymaster", config, pool, seeds, config);
            sentinels = new JedisSentinelPool("mymaster", seeds, config, config);
        } else {
            var refresh = Duration.ofSeconds(5); // as cluster-clients.md advises

            client = new JedisCluster(seeds, config, pool, refresh,
                JedisCluster.DEFAULT_MAX_ATTEMPTS, Duration.ofSeconds(10));
            sentinels = null;
        }
    }

    private static void say(Object... words) {
        System.out.println(JSON.toJson(words));
    }

    /** Jedis leaves it to the application to send some commands to a key's master. */
    private Jedis masterOf(String key) {
        return client instanceof JedisCluster cluster
            ? new Jedis(cluster.getConnectionFromSlot(JedisClusterCRC16.getSlot(key)))
            : sentinels.getResource();
    }

    private Object pipeline(String key) {
        try (var batch = client.pipelined()) {
            List<Supplier<?>> replies = List.of(batch.incr(key), batch.get(key));

            batch.sync();
            return replies.stream().map(Supplier::get).toList();
        }
    }

    private Object multi(String key) {
        try (var master = masterOf(key); var batch = master.multi()) {
            batch.incr(key);
            batch.get(key);
            return batch.exec();
        }
    }

    private Object spublish(String channel, String text) {
        return client.sendCommand(channel, Protocol.Command.SPUBLISH, channel, text);
    }

    private void subscribe(String channel) {
        client.subscribe(new JedisPubSub() {
            @Override
            public void onMessage(String name, String text) {
                say("message", text);
            }
        }, channel);
    }

    private void ssubscribe(String channel) {
        try (var master = masterOf(channel)) {
            new JedisShardedPubSub() {
                @Override
                public void onSMessage(String name, String text) {
                    say("message", text);
                }
            }.proceed(master.getConnection(), channel);
        }
    }

    /** Subscribing blocks, and the application must repeat it when it ends. */
    private static boolean listen(Runnable subscription) {
        new Timer(true).schedule(new TimerTask() {
            @Override
            public void run() {
                try {
                    subscription.run();
                } catch (RuntimeException error) {
                    System.err.println(error);
                }
            }
        }, 0, 500);
        return true;
    }

    private Object run(String verb, String key, String text) throws java.io.IOException {
        return switch (verb) {
            case "version" -> new PropertyResourceBundle(
                Jedis.class.getResourceAsStream("pom.properties")).getString("version");
            case "incr" -> client.incr(key);
            case "get" -> client.get(key);
            case "pipeline" -> pipeline(key);
            case "multi" -> multi(key);
            case "script" -> client.eval("return redis.call('GET', KEYS[1])", 1, key);
            case "scan" -> client.scanIteration(100, key).collect(new ArrayList<>());
            case "subscribe" -> listen(() -> subscribe(key));
            case "ssubscribe" -> listen(() -> ssubscribe(key));
            case "publish" -> client.publish(key, text);
            case "spublish" -> spublish(key, text);
            default -> throw new IllegalArgumentException(verb);
        };
    }

    public static void main(String[] args) {
        var seeds = Arrays.stream(args).skip(1).map(HostAndPort::from).toList();
        var driver = new Driver(args[0], new LinkedHashSet<>(seeds));

        for (var input = new Scanner(System.in); input.hasNextLine();) {
            String[] words = Arrays.copyOf(input.nextLine().split(" "), 4);

            try {
                say(words[0], driver.run(words[1], words[2], words[3]));
            } catch (Exception error) {
                say(words[0], null, error.toString());
            }
        }
    }
}
