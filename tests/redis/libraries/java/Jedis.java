// Jedis: see ../run.py for what each program does.
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.atomic.AtomicBoolean;
import redis.clients.jedis.AbstractPipeline;
import redis.clients.jedis.AbstractTransaction;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.JedisPubSub;
import redis.clients.jedis.RedisClient;
import redis.clients.jedis.RedisClusterClient;
import redis.clients.jedis.RedisSentinelClient;
import redis.clients.jedis.Response;
import redis.clients.jedis.UnifiedJedis;
import redis.clients.jedis.exceptions.JedisException;

class JedisProgram {
    static volatile String heard = "";

    static UnifiedJedis connect() {
        Set<HostAndPort> nodes = new HashSet<>();
        for (String port : System.getenv("PORTS").split(",")) nodes.add(new HostAndPort("127.0.0.1", Integer.parseInt(port)));
        DefaultJedisClientConfig config = DefaultJedisClientConfig.builder().timeoutMillis(120_000).build(); // only a hang takes this long
        return switch (System.getenv("MODE")) {
            case "cluster" -> RedisClusterClient.builder().nodes(nodes).clientConfig(config).build();
            case "sentinel" -> RedisSentinelClient.builder().masterName("mymaster").sentinels(nodes)
                .clientConfig(config).sentinelClientConfig(config).build();
            default -> RedisClient.builder().clientConfig(config)
                .hostAndPort("127.0.0.1", Integer.parseInt(System.getenv("PORTS").split(",")[0])).build();
        };
    }

    static void check(boolean claim, String what) {
        if (!claim) {
            System.err.println("not so: " + what);
            System.exit(1);
        }
    }

    static void hear(UnifiedJedis client, String text) throws InterruptedException {
        for (int i = 0; !heard.equals(text); i++) {
            check(i < 2400, "the message " + text);
            try {
                client.publish("news", text);
            } catch (JedisException lost) {
                // its node is gone; the next one is asked
            }
            Thread.sleep(50);
        }
    }

    /** Jedis leaves it to its users to listen again. */
    static void listen(UnifiedJedis client) {
        while (true) {
            try {
                client.subscribe(new JedisPubSub() {
                    @Override
                    public void onMessage(String channel, String message) {
                        heard = message;
                    }
                }, "news");
            } catch (JedisException lost) {
                try {
                    Thread.sleep(50);
                } catch (InterruptedException end) {
                    return;
                }
            }
        }
    }

    public static void main(String[] args) throws Exception {
        UnifiedJedis client = connect();
        List<Response<String>> sets = new ArrayList<>();
        try (AbstractPipeline p = client.pipelined()) {
            for (int i = 0; i < 100; i++) sets.add(p.set("{p}" + i, "" + i));
        }
        for (Response<String> r : sets) check(r.get().equals("OK"), "a pipeline");
        if (!System.getenv("MODE").equals("cluster")) { // this version has none for clusters
            try (AbstractTransaction t = client.multi()) {
                t.incrBy("{t}a", 2);
                t.incrBy("{t}a", 3);
                t.get("{t}a");
                check(t.exec().get(2).equals("5"), "a transaction");
            }
        }
        Thread listener = new Thread(() -> listen(connect()));
        listener.setDaemon(true);
        listener.start();
        hear(client, "before");
        System.out.println("ready");

        AtomicBoolean back = new AtomicBoolean();
        Thread waits = new Thread(() -> {
            try {
                System.in.read();
            } catch (java.io.IOException closed) {
                // the test is gone
            }
            back.set(true);
        });
        waits.setDaemon(true);
        waits.start();
        int done = 0, failed = 0;
        for (int left = 20; left > 0; Thread.sleep(5)) {
            try {
                client.incr("counter");
                done++;
                if (back.get()) left--;
            } catch (JedisException lost) {
                failed++;
            }
        }
        hear(client, "after");
        System.out.println("ok " + done + " " + failed);
        System.exit(0);
    }
}
