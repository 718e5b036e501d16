// Checks with kafka-go. Usage: `kafka-go HOST:PORT`; prints TAP.
package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/segmentio/kafka-go"
)

// A check that has not ended after this time hangs.
const limit = 120 * time.Second

var bootstrap string

type check struct {
	name string
	run  func(context.Context) error
}

type settings map[string]string

func main() {
	bootstrap = os.Args[1]
	checks := []check{
		{"records without compression are read back", roundTrip(0, nil)},
		{"a group continues at its committed offsets", groupContinues},
		{"a compacted topic is read from its beginning", compactedTopic},
	}
	for _, codec := range []kafka.Compression{kafka.Gzip, kafka.Snappy, kafka.Lz4, kafka.Zstd} {
		name := codec.String()
		checks = append(checks,
			check{"records with " + name + " are read back", roundTrip(codec, nil)},
			check{"the topic's " + name + " is read", roundTrip(0, settings{"compression.type": name})})
	}
	fmt.Printf("1..%d\n", len(checks))
	for _, check := range checks {
		ctx, cancel := context.WithTimeout(context.Background(), limit)
		if err := check.run(ctx); err != nil {
			fmt.Printf("%v\nnot ok - %s\n", err, check.name)
		} else {
			fmt.Printf("ok - %s\n", check.name)
		}
		cancel()
	}
}

// createTopic returns the name of a new topic when all its partitions have a leader.
func createTopic(ctx context.Context, partitions int, with settings) (string, error) {
	topic := kafka.TopicConfig{Topic: "kafka-go-" + rand.Text(), NumPartitions: partitions, ReplicationFactor: -1}
	for name, value := range with {
		topic.ConfigEntries = append(topic.ConfigEntries, kafka.ConfigEntry{ConfigName: name, ConfigValue: value})
	}
	client := kafka.Client{Addr: kafka.TCP(bootstrap), Transport: &kafka.Transport{}}
	created, err := client.CreateTopics(ctx, &kafka.CreateTopicsRequest{Topics: []kafka.TopicConfig{topic}})
	if err != nil {
		return "", err
	}
	return topic.Topic, created.Errors[topic.Topic]
}

// produce sends the messages in batches of at most batchSize, to the partitions in turn.
func produce(ctx context.Context, topic string, codec kafka.Compression, batchSize int, all []kafka.Message) error {
	writer := kafka.Writer{
		Addr: kafka.TCP(bootstrap), Topic: topic, Compression: codec, RequiredAcks: kafka.RequireAll,
		BatchSize: batchSize, BatchTimeout: 50 * time.Millisecond, Transport: &kafka.Transport{},
	}
	return errors.Join(writer.WriteMessages(ctx, all...), writer.Close())
}

// consume reads a topic as the only member of a group, commits, and leaves.
func consume(ctx context.Context, topic, group string, isComplete func([]kafka.Message) bool) ([]kafka.Message, error) {
	reader := kafka.NewReader(kafka.ReaderConfig{
		Brokers: []string{bootstrap}, Topic: topic, GroupID: group,
		MaxWait: time.Second, JoinGroupBackoff: 200 * time.Millisecond,
	})
	defer reader.Close()
	var read []kafka.Message
	for len(read) == 0 || !isComplete(read) {
		message, err := reader.FetchMessage(ctx)
		if err != nil {
			return nil, fmt.Errorf("after %d records: %w", len(read), err)
		}
		read = append(read, message)
	}
	return read, reader.CommitMessages(ctx, read...)
}

func count(wanted int) func([]kafka.Message) bool {
	return func(read []kafka.Message) bool { return len(read) == wanted }
}

func describe(message kafka.Message) string {
	return fmt.Sprintf("%d %d %q %q %q",
		message.Offset, message.Time.UnixMilli(), message.Key, message.Value, message.Headers)
}

func roundTrip(codec kafka.Compression, with settings) func(context.Context) error {
	return func(ctx context.Context) error {
		topic, err := createTopic(ctx, 1, with)
		if err != nil {
			return err
		}
		// more than one block of snappy and of the broker's lz4
		sent := make([]kafka.Message, 300)
		for n := range sent {
			sent[n] = kafka.Message{
				Offset:  int64(n),
				Time:    time.Now().Truncate(time.Millisecond).Add(-time.Duration(n%5) * time.Second),
				Key:     fmt.Appendf(nil, "key-%d", n),
				Value:   []byte(strings.Repeat(fmt.Sprintf("value-%d-", n), 100)),
				Headers: []kafka.Header{{Key: "n", Value: fmt.Append(nil, n)}},
			}
		}
		if err := produce(ctx, topic, codec, len(sent), sent); err != nil {
			return err
		}
		read, err := consume(ctx, topic, topic, count(len(sent)))
		for n := range read {
			if got, want := describe(read[n]), describe(sent[n]); got != want {
				return fmt.Errorf("expected %s, got %s", want, got)
			}
		}
		return err
	}
}

func groupContinues(ctx context.Context) error {
	topic, err := createTopic(ctx, 3, nil)
	if err != nil {
		return err
	}
	for _, round := range []string{"first", "second"} {
		var sent []kafka.Message
		var want, got []string
		for n := range 30 {
			want = append(want, fmt.Sprintf("%s-%02d", round, n))
			sent = append(sent, kafka.Message{Value: []byte(want[n])})
		}
		if err := produce(ctx, topic, 0, 10, sent); err != nil {
			return err
		}
		read, err := consume(ctx, topic, topic, count(len(sent)))
		if err != nil {
			return err
		}
		for _, message := range read {
			got = append(got, string(message.Value))
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			return fmt.Errorf("expected %v, got %v", want, got)
		}
	}
	return nil
}

func compactedTopic(ctx context.Context) error {
	compacted := settings{"cleanup.policy": "compact", "segment.bytes": "1048576", "min.cleanable.dirty.ratio": "0"}
	topic, err := createTopic(ctx, 1, compacted)
	if err != nil {
		return err
	}
	// Two records fill a segment, and the last segment is not compacted.
	var sent []kafka.Message
	for _, key := range strings.Fields("a b a b a b a b end") {
		sent = append(sent, kafka.Message{Key: []byte(key), Value: make([]byte, 400_000)})
	}
	if err := produce(ctx, topic, 0, 1, sent); err != nil {
		return err
	}
	isAtEnd := func(read []kafka.Message) bool { return string(read[len(read)-1].Key) == "end" }
	for {
		read, err := consume(ctx, topic, rand.Text(), isAtEnd)
		if err != nil {
			return err
		}
		var offsets []int64
		for _, message := range read {
			offsets = append(offsets, message.Offset)
		}
		if !slices.Equal(offsets[max(0, len(offsets)-3):], []int64{6, 7, 8}) {
			return fmt.Errorf("expected the offsets 6, 7 and 8 at the end, got %v", offsets)
		}
		if len(offsets) == 3 {
			return nil
		}
	}
}
