import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.utils.internals.Exit;

/**
 * Runs Kafka's tools one after another in one JVM, so that only the first runs pay for compilation.
 * Each input line is a class of org.apache.kafka.tools and its arguments, or "Transactions" and
 * those of the class below. The line "done" follows the tool's output. A tool that fails ends the JVM.
 */
public class KafkaTools {
    public static void main(String[] unused) throws Exception {
        Exit.setExitProcedure((status, message) -> {
            if (status != 0) System.exit(status);
        });
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; ) {
            String[] words = line.split(" ");
            Object arguments = Arrays.copyOfRange(words, 1, words.length);
            Class<?> tool = words[0].equals("Transactions")
                ? Transactions.class : Class.forName("org.apache.kafka.tools." + words[0]);
            tool.getMethod("main", String[].class).invoke(null, arguments);
            System.out.println("done");
        }
    }

    /**
     * Producers commit one transaction after another, each with 100 bytes for each of two partitions.
     * Arguments: --bootstrap-server BROKERS TOPIC PARTITIONS PRODUCERS SECONDS
     */
    public static class Transactions {
        public static void main(String[] args) throws Exception {
            String topic = args[2];
            int partitions = Integer.parseInt(args[3]), count = Integer.parseInt(args[4]);
            long nanos = (long) (Double.parseDouble(args[5]) * 1e9);
            var producers = new ArrayList<KafkaProducer<byte[], byte[]>>();
            var loops = new ArrayList<Callable<List<Long>>>();
            for (int i = 0; i < count; i++) {
                var producer = new KafkaProducer<>(
                    Map.<String, Object>of("bootstrap.servers", args[1], "transactional.id", topic + i,
                                           "retry.backoff.ms", 1, "retry.backoff.max.ms", 2),
                    new ByteArraySerializer(), new ByteArraySerializer());
                int[] targets = {2 * i % partitions, (2 * i + 1) % partitions};
                producer.initTransactions();
                commitFor(0, producer, topic, targets); // opens the connections
                producers.add(producer);
                loops.add(() -> commitFor(nanos, producer, topic, targets));
            }

            var threads = Executors.newFixedThreadPool(count);
            var times = new ArrayList<Long>();
            long began = System.nanoTime();
            try {
                for (var result : threads.invokeAll(loops)) times.addAll(result.get());
            } finally {
                threads.shutdown();
            }
            double seconds = (System.nanoTime() - began) / 1e9;
            producers.forEach(KafkaProducer::close);
            times.sort(null);
            System.out.printf("%d transactions in %f s, mean %f ms, p99 %f ms%n", times.size(), seconds,
                              times.stream().mapToLong(t -> t).sum() / 1e6 / times.size(),
                              times.get(times.size() * 99 / 100) / 1e6);
        }

        /** The nanoseconds of each transaction, from its first record to the end of its commit. */
        static List<Long> commitFor(long nanos, KafkaProducer<byte[], byte[]> producer, String topic,
                                    int[] targets) {
            var times = new ArrayList<Long>();
            long end = System.nanoTime() + nanos;
            do {
                long began = System.nanoTime();
                producer.beginTransaction();
                for (int target : targets)
                    producer.send(new ProducerRecord<>(topic, target, null, new byte[100]));
                producer.commitTransaction();
                times.add(System.nanoTime() - began);
            } while (System.nanoTime() < end);
            return times;
        }
    }
}
