import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.*;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Share groups (KIP-932). Each check has a topic and a group of the same name. */
final class ShareChecks {
    private static final String[] EXPLICIT = {"share.acknowledgement.mode", "explicit"};

    private final Checks c;

    ShareChecks(Checks checks) {
        c = checks;
        c.check("share consumers outnumber the partitions and get each record once", this::shared);
        c.check("a released record returns until its limit, a rejected one does not", this::verdicts);
        c.check("record_limit is exact, and the records of a closed consumer go to another", this::limitAndClose);
        c.check("a renewed record stays with its consumer", this::renewal);
        c.check("a share group with read_committed gets no aborted record", this::committed);
        c.check("the offsets of a share group are described, changed and deleted", this::offsets);
        if (!c.kafka) c.check("rejected and exhausted records go to the dead-letter topic", this::deadLetters);
    }

    /** Creates a topic, and a group that reads it from the start. */
    private String prepare(String name, int partitions, String... settings) throws Exception {
        String topic = c.topic("share-" + name, partitions);
        List<AlterConfigOp> changes = new ArrayList<>(List.of(set("share.auto.offset.reset", "earliest")));
        for (int i = 0; i < settings.length; i += 2) changes.add(set(settings[i], settings[i + 1]));
        ConfigResource group = new ConfigResource(ConfigResource.Type.GROUP, topic);
        Admin admin = c.admin();
        admin.incrementalAlterConfigs(Map.of(group, changes)).all().get();
        Checks.eventually("the group has its settings", () -> admin.describeConfigs(List.of(group)).all().get()
            .get(group).get("share.auto.offset.reset").value().equals("earliest"));
        return topic;
    }

    private static AlterConfigOp set(String name, String value) {
        return new AlterConfigOp(new ConfigEntry(name, value), AlterConfigOp.OpType.SET);
    }

    private ShareConsumer<String, String> member(String name, String... pairs) {
        Map<String, Object> settings = new HashMap<>(Map.of("bootstrap.servers", c.bootstrap, "group.id", name));
        for (int i = 0; i < pairs.length; i += 2) settings.put(pairs[i], pairs[i + 1]);
        var member = c.closing(new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer()));
        member.subscribe(List.of(name));
        return member;
    }

    private static List<ConsumerRecord<String, String>> poll(ShareConsumer<String, String> member) throws Exception {
        List<ConsumerRecord<String, String>> records = new ArrayList<>();
        Checks.eventually("a record arrives", () -> {
            member.poll(Duration.ofMillis(200)).forEach(records::add);
            return !records.isEmpty();
        });
        return records;
    }

    private static void commit(ShareConsumer<String, String> member) {
        member.commitSync().values().forEach(error -> Checks.expect(Optional.empty(), error, "the acknowledgement"));
    }

    /** Accepts records until there are so many, and returns their values. */
    private static List<String> accept(ShareConsumer<String, String> member, int count) throws Exception {
        List<String> values = new ArrayList<>();
        while (values.size() < count) {
            values.addAll(Checks.values(poll(member)));
            commit(member);
        }
        return values;
    }

    private SharePartitionOffsetInfo position(Admin admin, String name) throws Exception {
        var offsets = admin.listShareGroupOffsets(Map.of(name, new ListShareGroupOffsetsSpec()));
        return offsets.partitionsToOffsetInfo(name).get().get(new TopicPartition(name, 0));
    }

    private void expectLag(String name, long lag) throws Exception {
        Admin admin = c.admin();
        Checks.eventually("the lag is " + lag, () -> {
            SharePartitionOffsetInfo position = position(admin, name);
            return position != null && position.lag().equals(Optional.of(lag));
        });
    }

    private void shared() throws Exception {
        String name = prepare("many", 1);
        c.fill(name, 1, 300);
        Queue<String> values = new ConcurrentLinkedQueue<>();
        CountDownLatch eachHasRecords = new CountDownLatch(3);
        List<Callable<Void>> members = new ArrayList<>();
        for (int i = 0; i < 3; i++) {
            var member = member(name, "share.acquire.mode", "record_limit", "max.poll.records", "10");
            members.add(() -> {
                values.addAll(Checks.values(poll(member)));
                eachHasRecords.countDown();
                eachHasRecords.await();
                while (values.size() < 300) member.poll(Duration.ofMillis(50)).forEach(one -> values.add(one.value()));
                commit(member);
                // acknowledgements of an earlier poll may still wait in the client for its next fetch
                member.poll(Duration.ofMillis(50)).forEach(one -> values.add(one.value()));
                return null;
            });
        }
        for (Future<Void> done : Executors.newCachedThreadPool().invokeAll(members)) done.get();
        Checks.expect(List.of(300, 300), List.of(values.size(), Set.copyOf(values).size()), "deliveries and records");
        ShareGroupDescription group = c.admin().describeShareGroups(List.of(name)).all().get().get(name);
        Checks.expect("Stable 3", group.groupState() + " " + group.members().size(), "the group");
        expectLag(name, 0);
    }

    /** Accepts record 0, releases record 1 and rejects record 2, until record 1 has had three deliveries. */
    private List<String> giveVerdicts(String name) throws Exception {
        c.fill(name, 1, 3);
        var member = member(name, EXPLICIT);
        AcknowledgeType[] verdicts = {AcknowledgeType.ACCEPT, AcknowledgeType.RELEASE, AcknowledgeType.REJECT};
        List<String> deliveries = new ArrayList<>();
        while (!deliveries.contains("1#3")) {
            for (var record : poll(member)) {
                deliveries.add(record.value() + "#" + record.deliveryCount().orElseThrow());
                member.acknowledge(record, verdicts[(int) record.offset()]);
            }
            commit(member);
        }
        expectLag(name, 0);
        return deliveries.stream().sorted().toList();
    }

    private void verdicts() throws Exception {
        String name = prepare("verdicts", 1, "share.delivery.count.limit", "3");
        Checks.expect(List.of("0#1", "1#1", "1#2", "1#3", "2#1"), giveVerdicts(name), "deliveries");
    }

    private void deadLetters() throws Exception {
        String target = "dlq.java-share";
        var consent = Map.of("errors.deadletterqueue.group.enable", "true");
        NewTopic topic = new NewTopic(target, Optional.of(1), Optional.empty()).configs(consent);
        c.admin().createTopics(List.of(topic)).all().get();
        String name = prepare("dead", 1, "share.delivery.count.limit", "3",
            "errors.deadletterqueue.topic.name", target, "errors.deadletterqueue.copy.record.enable", "true");
        giveVerdicts(name);
        List<String> letters = new ArrayList<>();
        for (var record : c.readAll(target, 1, 2)) {
            StringJoiner letter = new StringJoiner(" ").add(record.key()).add(record.value());
            for (String header : List.of("group", "topic", "partition", "offset", "delivery.count")) {
                byte[] value = record.headers().lastHeader("__dlq.errors." + header).value();
                letter.add(new String(value, StandardCharsets.UTF_8));
            }
            letters.add(letter.toString().replace(name, "*"));
        }
        Checks.expect(Set.of("k2 2 * * 0 2 1", "k1 1 * * 0 1 3"), Set.copyOf(letters), "dead letters");
    }

    private void limitAndClose() throws Exception {
        String name = prepare("limit", 1);
        c.fill(name, 1, 20);
        var first = member(name, EXPLICIT[0], EXPLICIT[1], "share.acquire.mode", "record_limit",
            "max.poll.records", "1");
        Checks.expect(List.of("0"), Checks.values(poll(first)), "the first poll");
        first.close();
        var record = poll(member(name)).get(0);
        Checks.expect("0#2", record.value() + "#" + record.deliveryCount().orElseThrow(), "the next delivery");
    }

    private void renewal() throws Exception {
        String name = prepare("renewal", 1);
        c.fill(name, 1, 1);
        var member = member(name, EXPLICIT);
        for (AcknowledgeType verdict : List.of(AcknowledgeType.RENEW, AcknowledgeType.RENEW, AcknowledgeType.ACCEPT)) {
            var record = poll(member).get(0);
            Checks.expect(Optional.of((short) 1), record.deliveryCount(), "deliveries");
            member.acknowledge(record, verdict);
            commit(member);
        }
        Checks.expect(Optional.of(30_000), member.acquisitionLockTimeoutMs(), "the duration of a lock");
        expectLag(name, 0);
    }

    private void committed() throws Exception {
        String name = prepare("committed", 1, "share.isolation.level", "read_committed");
        Producer<String, String> producer = c.producer("transactional.id", name, "max.block.ms", "60000");
        producer.initTransactions();
        for (String value : List.of("aborted", "first", "aborted", "second")) {
            producer.beginTransaction();
            producer.send(new ProducerRecord<>(name, value)).get();
            if (value.equals("aborted")) producer.abortTransaction();
            else producer.commitTransaction();
        }
        Checks.expect(List.of("first", "second"), accept(member(name), 2), "records");
    }

    private void offsets() throws Exception {
        String name = prepare("offsets", 1);
        c.fill(name, 1, 10);
        Admin admin = c.admin();
        var member = member(name);
        accept(member, 10);
        Map<TopicPartition, Long> seven = Map.of(new TopicPartition(name, 0), 7L);
        Checks.fails(GroupNotEmptyException.class, () -> admin.alterShareGroupOffsets(name, seven).all().get());
        Checks.fails(GroupNotEmptyException.class, () -> admin.deleteShareGroups(List.of(name)).all().get());
        member.close();
        admin.alterShareGroupOffsets(name, seven).all().get();
        expectLag(name, 3);
        member = member(name);
        Checks.expect(List.of("7", "8", "9"), accept(member, 3), "records after the change");
        member.close();
        admin.deleteShareGroupOffsets(name, Set.of(name)).all().get();
        Checks.expect(null, position(admin, name), "the offset after its deletion");
        member = member(name);
        Checks.expect(10, accept(member, 10).size(), "records after the deletion");
        member.close();
        admin.deleteShareGroups(List.of(name)).all().get();
        Checks.fails(GroupIdNotFoundException.class, () -> admin.describeShareGroups(List.of(name)).all().get());
    }
}
