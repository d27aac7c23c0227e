// A client for clients.py, in the API that Kafka 2.1 and 4.x have in common.
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class Client {
    static void produce(Properties config, String topic, String compression) throws Exception {
        config.put("compression.type", compression);
        config.put("enable.idempotence", "true");
        var input = new BufferedReader(new InputStreamReader(System.in));
        var sent = new ArrayList<Future<?>>();
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            input.lines().map(line -> line.split(":")).forEach(
                pair -> sent.add(producer.send(new ProducerRecord<>(topic, pair[0], pair[1]))));
            for (var result : sent) result.get();
        }
    }

    static void consume(Properties config, String topic, String protocol) throws Exception {
        config.put("group.id", topic);
        config.put("auto.offset.reset", "earliest");
        config.put("enable.auto.commit", "false");
        if (protocol.equals("consumer")) config.put("group.protocol", "consumer");
        else config.put("heartbeat.interval.ms", "300");
        if (protocol.equals("cooperative"))
            config.put("partition.assignment.strategy",
                       "org.apache.kafka.clients.consumer.CooperativeStickyAssignor");
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            while (System.in.available() == 0) {
                var records = consumer.poll(Duration.ofMillis(100));
                for (var r : records) System.out.println(r.partition() + " " + r.offset() + " " + r.value());
                if (!records.isEmpty()) consumer.commitSync();
            }
        }
    }

    public static void main(String[] args) throws Exception {
        var config = new Properties();
        config.put("bootstrap.servers", args[1]);
        if (args[0].equals("produce")) produce(config, args[2], args[3]);
        else consume(config, args[2], args[3]);
    }
}
