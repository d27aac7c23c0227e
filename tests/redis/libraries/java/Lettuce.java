// Lettuce: see ../run.py for what each program does.
import io.lettuce.core.ClientOptions;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisException;
import io.lettuce.core.RedisFuture;
import io.lettuce.core.RedisURI;
import io.lettuce.core.TransactionResult;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.cluster.ClusterClientOptions;
import io.lettuce.core.cluster.ClusterTopologyRefreshOptions;
import io.lettuce.core.cluster.RedisClusterClient;
import io.lettuce.core.cluster.api.async.RedisClusterAsyncCommands;
import io.lettuce.core.pubsub.RedisPubSubAdapter;
import io.lettuce.core.pubsub.StatefulRedisPubSubConnection;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;

class LettuceProgram {
    static volatile String heard = "";

    static void check(boolean claim, String what) {
        if (!claim) {
            System.err.println("not so: " + what);
            System.exit(1);
        }
    }

    static boolean done(RedisFuture<?> answer) throws InterruptedException {
        return answer.await(2, TimeUnit.MINUTES) && answer.getError() == null;
    }

    static void hear(RedisClusterAsyncCommands<String, String> client, String text) throws InterruptedException {
        for (int i = 0; !heard.equals(text); i++) {
            check(i < 2400, "the message " + text);
            try {
                client.publish("news", text).await(1, TimeUnit.SECONDS);
            } catch (RedisException lost) {
                // its node is gone; the next one is asked
            }
            Thread.sleep(50);
        }
    }

    public static void main(String[] args) throws Exception {
        boolean cluster = System.getenv("MODE").equals("cluster");
        List<RedisURI> nodes = new ArrayList<>();
        for (String port : System.getenv("PORTS").split(",")) nodes.add(RedisURI.create("127.0.0.1", Integer.parseInt(port)));
        RedisClusterAsyncCommands<String, String> client;
        StatefulRedisPubSubConnection<String, String> listener;
        if (cluster) {
            RedisClusterClient c = RedisClusterClient.create(nodes);
            c.setOptions(ClusterClientOptions.builder().topologyRefreshOptions(ClusterTopologyRefreshOptions.builder()
                .enablePeriodicRefresh(Duration.ofMillis(500)).enableAllAdaptiveRefreshTriggers().build()).build());
            client = c.connect().async();
            listener = c.connectPubSub();
        } else {
            RedisURI.Builder sentinels = RedisURI.builder().withSentinelMasterId("mymaster");
            nodes.forEach(sentinels::withSentinel);
            RedisClient c = RedisClient.create(System.getenv("MODE").equals("sentinel") ? sentinels.build() : nodes.get(0));
            c.setOptions(ClientOptions.builder().build());
            StatefulRedisConnection<String, String> connection = c.connect();
            client = connection.async();
            listener = c.connectPubSub();
            connection.sync().multi();
            connection.sync().incrby("{t}a", 2);
            connection.sync().incrby("{t}a", 3);
            connection.sync().get("{t}a");
            TransactionResult sums = connection.sync().exec();
            check(sums.get(2).equals("5"), "a transaction");
        }
        List<RedisFuture<String>> sets = new ArrayList<>();
        for (int i = 0; i < 100; i++) sets.add(client.set("{p}" + i, "" + i));
        for (RedisFuture<String> r : sets) check(done(r), "a pipeline");
        listener.addListener(new RedisPubSubAdapter<>() {
            @Override
            public void message(String channel, String message) {
                heard = message;
            }
        });
        listener.sync().subscribe("news");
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
                if (done(client.incr("counter"))) {
                    done++;
                    if (back.get()) left--;
                    continue;
                }
            } catch (RedisException lost) {
                // counted below
            }
            failed++;
        }
        hear(client, "after");
        System.out.println("ok " + done + " " + failed);
        System.exit(0);
    }
}
