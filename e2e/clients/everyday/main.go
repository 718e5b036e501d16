// An application with franz-go, Sarama and kafka-go. e2e/grey/everyday/applications.py describes its input and output.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/IBM/sarama"
	"github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kgo"
)

var (
	brokers = strings.Split(os.Args[1], ",")
	rack    = os.Args[2]
	ctx     = context.Background()
)

type record struct {
	topic     string
	partition int32
	value     string
}

func (r record) report(err error) {
	if err != nil {
		fmt.Printf("failed %s %q\n", r.value, err)
	} else {
		fmt.Println("ack", r.value)
	}
}

type member struct {
	topic string
	group string
	name  string
}

func (m member) reportRead(value []byte) {
	fmt.Println("read", m.name, string(value))
}

func (m member) reportError(err error) {
	fmt.Printf("error %s %q\n", m.name, err)
	time.Sleep(time.Second)
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	producers := map[string]func(<-chan record){
		"franz-go": produceFranz,
		"Sarama":   produceSarama,
		"kafka-go": produceKafkaGo,
	}
	consumers := map[string]func(member){
		"franz-go": consumeFranz,
		"Sarama":   consumeSarama,
		"kafka-go": consumeKafkaGo,
	}

	// A producer that blocks must not hold up the others.
	queues := map[string]chan record{}
	for client, produce := range producers {
		queues[client] = make(chan record, 10_000)
		go produce(queues[client])
	}

	fmt.Println("ready")
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		words := strings.Fields(input.Text())
		if words[0] == "send" {
			queues[words[1]] <- record{words[2], int32(must(strconv.Atoi(words[3]))), words[4]}
		} else {
			go consumers[words[1]](member{words[2], words[3], words[4]})
		}
	}
}

func produceFranz(records <-chan record) {
	client := must(kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.RecordPartitioner(kgo.ManualPartitioner())))
	for r := range records {
		message := &kgo.Record{Topic: r.topic, Partition: r.partition, Value: []byte(r.value)}
		client.Produce(ctx, message, func(_ *kgo.Record, err error) { r.report(err) })
	}
}

func consumeFranz(m member) {
	// These are the settings of docs/guides/cross-zone.md. They do nothing without a rack.
	client := must(kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.ConsumerGroup(m.group), kgo.ConsumeTopics(m.topic),
		kgo.Rack(rack), kgo.RecheckPreferredReplicaInterval(10*time.Second)))
	for {
		fetches := client.PollFetches(ctx)
		fetches.EachRecord(func(message *kgo.Record) { m.reportRead(message.Value) })
		fetches.EachError(func(_ string, _ int32, err error) { m.reportError(err) })
	}
}

func produceSarama(records <-chan record) {
	config := sarama.NewConfig()
	config.Producer.Return.Successes = true
	config.Producer.Partitioner = sarama.NewManualPartitioner
	producer := must(sarama.NewAsyncProducer(brokers, config))

	go func() {
		for {
			select {
			case message := <-producer.Successes():
				message.Metadata.(record).report(nil)
			case failure := <-producer.Errors():
				failure.Msg.Metadata.(record).report(failure.Err)
			}
		}
	}()

	for r := range records {
		value := sarama.StringEncoder(r.value)
		producer.Input() <- &sarama.ProducerMessage{Topic: r.topic, Partition: r.partition, Value: value, Metadata: r}
	}
}

func consumeSarama(m member) {
	config := sarama.NewConfig()
	config.RackID = rack

	group, err := sarama.NewConsumerGroup(brokers, m.group, config)
	for err != nil {
		m.reportError(err)
		group, err = sarama.NewConsumerGroup(brokers, m.group, config)
	}

	for {
		if err := group.Consume(ctx, []string{m.topic}, m); err != nil {
			m.reportError(err)
		}
	}
}

func (member) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (member) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (m member) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		m.reportRead(message.Value)
		session.MarkMessage(message, "")
	}
	return nil
}

func produceKafkaGo(records <-chan record) {
	balancer := kafka.BalancerFunc(func(message kafka.Message, _ ...int) int { return message.WriterData.(int) })
	writer := &kafka.Writer{Addr: kafka.TCP(brokers...), Balancer: balancer}
	for r := range records {
		message := kafka.Message{Topic: r.topic, Value: []byte(r.value), WriterData: int(r.partition)}
		go func() { r.report(writer.WriteMessages(ctx, message)) }()
	}
}

// Its reader cannot fetch from followers.
func consumeKafkaGo(m member) {
	reader := kafka.NewReader(kafka.ReaderConfig{Brokers: brokers, GroupID: m.group, Topic: m.topic})
	for {
		if message, err := reader.ReadMessage(ctx); err != nil {
			m.reportError(err)
		} else {
			m.reportRead(message.Value)
		}
	}
}
