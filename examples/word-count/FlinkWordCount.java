import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.Optional;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.api.java.tuple.Tuple2;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.util.Collector;

/**
 * Reads the topic "lines", and writes "WORD COUNT" to the topic "counts" for each word, exactly once.
 * Arguments: the brokers, and a directory for checkpoints. Flink runs inside this process.
 */
public class FlinkWordCount {
    public static void main(String[] args) throws Exception {
        Path checkpoints = Files.createDirectories(Path.of(args[1]));
        var config = new Configuration();
        config.setString("execution.checkpointing.interval", "1s"); // each commits a transaction
        config.setString("execution.checkpointing.dir", checkpoints.toUri().toString());
        config.setString("execution.checkpointing.externalized-checkpoint-retention",
                         "RETAIN_ON_CANCELLATION");
        latestCheckpoint(checkpoints).ifPresent(
            path -> config.setString("execution.state-recovery.path", path.toUri().toString()));

        var source = KafkaSource.<String>builder()
            .setBootstrapServers(args[0])
            .setTopics("lines")
            .setValueOnlyDeserializer(new SimpleStringSchema())
            .setProperty("isolation.level", "read_committed")
            .build();
        var sink = KafkaSink.<String>builder()
            .setBootstrapServers(args[0])
            .setRecordSerializer(KafkaRecordSerializationSchema.<String>builder()
                .setTopic("counts")
                .setValueSerializationSchema(new SimpleStringSchema())
                .build())
            .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
            .setTransactionalIdPrefix("word-count")
            .build();

        var env = StreamExecutionEnvironment.getExecutionEnvironment(config).setParallelism(2);
        env.fromSource(source, WatermarkStrategy.noWatermarks(), "lines")
            .flatMap(FlinkWordCount::split, Types.TUPLE(Types.STRING, Types.LONG))
            .keyBy(pair -> pair.f0, Types.STRING)
            .sum(1)
            .map(pair -> pair.f0 + " " + pair.f1)
            .sinkTo(sink);
        env.execute("word-count");
    }

    static void split(String line, Collector<Tuple2<String, Long>> out) {
        for (String word : line.split(" ")) out.collect(Tuple2.of(word, 1L));
    }

    static Optional<Path> latestCheckpoint(Path directory) throws IOException {
        try (var files = Files.walk(directory)) {
            return files.filter(file -> file.endsWith("_metadata"))
                .max(Comparator.comparingLong(file -> file.toFile().lastModified()));
        }
    }
}
