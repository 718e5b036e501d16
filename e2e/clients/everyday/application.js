// An application with KafkaJS. e2e/grey/everyday/applications.py describes its input and output.
// @ts-check
'use strict'

const { createInterface } = require('node:readline')
const { setTimeout: sleep } = require('node:timers/promises')
const { Kafka } = require('kafkajs')

const kafka = new Kafka({
  brokers: process.argv[2].split(','),
  // The default logger also writes to standard output.
  logCreator: () => entry => console.error(JSON.stringify(entry.log)),
})

/** @param {unknown} error */
const describe = error => String(error).replaceAll('\n', ' ')

/**
 * @param {string} topic
 * @param {string} groupId
 * @param {string} member
 */
async function consume(topic, groupId, member) {
  // With a rack it has the settings of docs/guides/cross-zone.md.
  const rackId = process.argv[3]
  const consumer = kafka.consumer({ groupId, ...(rackId && { rackId, metadataMaxAge: 10000 }) })
  consumer.on(consumer.events.CRASH, ({ payload }) => console.log('error', member, describe(payload.error)))

  for (;;) {
    try {
      await consumer.connect()
      await consumer.subscribe({ topic })
      await consumer.run({ eachMessage: async ({ message }) => console.log('read', member, String(message.value)) })
      return
    } catch (error) {
      console.log('error', member, describe(error))
      await sleep(1000)
    }
  }
}

async function main() {
  const producer = kafka.producer()
  await producer.connect()

  console.log('ready')
  for await (const line of createInterface({ input: process.stdin })) {
    const [command, , topic, ...rest] = line.split(' ')
    if (command === 'join') {
      consume(topic, rest[0], rest[1])
      continue
    }

    const [partition, value] = rest
    producer.send({ topic, messages: [{ partition: Number(partition), value }] }).then(
      () => console.log('ack', value),
      error => console.log('failed', value, describe(error)),
    )
  }
  process.exit(0)
}

main()
