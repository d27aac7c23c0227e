// A Kafka Streams application for streams.py. It runs until its input has a line.
import java.util.List;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;

public class WordCount {
    public static void main(String[] args) throws Exception {
        var config = new Properties();
        config.put("application.id", "count");
        config.put("bootstrap.servers", args[0]);
        config.put("state.dir", args[1]);
        config.put("default.key.serde", Serdes.StringSerde.class);
        config.put("default.value.serde", Serdes.StringSerde.class);
        config.put("commit.interval.ms", 200);
        config.put("repartition.purge.interval.ms", 200);
        config.put("group.instance.id", "only");  // the next run need not wait for a session to end

        var builder = new StreamsBuilder();
        builder.<String, String>stream("lines")
            .flatMapValues(line -> List.of(line.split(" ")))
            .groupBy((key, word) -> word)
            .count()
            .toStream()
            .mapValues(count -> count.toString())
            .to("counts");
        try (var streams = new KafkaStreams(builder.build(), config)) {
            streams.start();
            System.in.read();
        }
    }
}
