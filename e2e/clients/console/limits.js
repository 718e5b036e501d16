// Odd names and records, other sites, missing permissions, large amounts, and brokers that are down.
// @ts-check
'use strict'

const assert = require('node:assert/strict')
const { once } = require('node:events')
const fs = require('node:fs')
const http = require('node:http')
const { Browser } = require('./browser')
const { eventually, listen } = require('./cluster')
const { expectFoldedFlow, expectUnknownFlow } = require('./flow')

const MARKUP = '"><img src=x onerror=alert(1)><script>alert(2)</script>'
const ESCAPES = '\x1b[2J\x1b]0;title\x07\u009b\u202e'
const ESCAPED = '\\x1b[2J\\x1b]0;title\\x07\\u009b\\u202e'
const FORMULA = '=SUM(A1:A9)'

/**
 * Sends a request as a program does, with any headers.
 * @param {string} url
 * @param {http.OutgoingHttpHeaders} headers
 * @param {string} [body] makes it a POST
 * @returns {Promise<http.IncomingMessage>}
 */
async function request(url, headers, body) {
  const sent = http.request(url.replace('localhost', '127.0.0.1'), { method: body ? 'POST' : 'GET', headers })
  const [response] = await once(sent.end(body), 'response')
  return response.resume()
}

/**
 * A page on another port of the same host gets the cookies, and one on another host does not.
 * @type {import('./checks').Checks[string]}
 */
async function otherSitesCannotAct(browser, cluster) {
  const html = `<form method="post" action="${cluster.url}/topics"><input name="name" value="forged">
    <button>Send</button></form> <a href="${cluster.url}/topics">Topics</a>
    <a href="${cluster.url}/topics/orders/records/export">Export</a>`
  const site = http.createServer((_, response) => response.setHeader('content-type', 'text/html').end(html))
  const port = await listen(site)
  for (const host of ['localhost', '127.0.0.1']) {
    for (const [name, expected] of [
      ['Send', 'another site'],
      ['Export', 'another site'],
      ['Topics', 'orders'],
    ]) {
      await browser.open(`http://${host}:${port}/`)
      await browser.follow(name)
      await browser.sees(expected)
    }
  }
  site.close()
  assert.equal((await request(`${cluster.url}/topics`, { origin: 'http://a.example' }, 'name=forged')).statusCode, 403)
  assert.equal((await request(`${cluster.url}/topics`, { host: 'a.example' })).statusCode, 403)
  assert(!(await cluster.admin.listTopics()).includes('forged'))
  const { headers } = await request(`${cluster.url}/topics`, {})
  assert.match(
    `${headers['content-security-policy']}`,
    /default-src 'none'; script-src 'self';.*frame-ancestors 'none'/,
  )
}

/** @type {import('./checks').Checks} */
const ofPlainCluster = {
  'other sites cannot act': otherSitesCannotAct,

  async 'markup, escape sequences and formulas stay text'(browser, cluster) {
    const expectText = async (/** @type {string[]} */ ...texts) => {
      await browser.sees(...texts)
      assert.equal(await browser.page.locator('main :is(img, script)').count(), 0)
      assert.doesNotMatch(await browser.text(), /[\x1b\x07\u009b\u202e]/)
    }
    await cluster.createTopic('odd')
    await cluster.produce(
      'odd',
      [MARKUP, ESCAPES, FORMULA].map((one) => ({ key: one, value: one, headers: { [one]: one } })),
    )
    for (const query of ['', '?from=live&cursor=0-0']) {
      await browser.open(`/topics/odd/records${query}`)
      await expectText(MARKUP, ESCAPED, FORMULA)
    }
    await browser.inspect('records-odd')
    await browser.open(`/topics/odd/records?search=${encodeURIComponent(MARKUP)}`)
    await expectText(MARKUP, '1 match')
    for (const [offset, text] of [MARKUP, ESCAPED].entries()) {
      await browser.open(`/topics/odd/record?partition=0&offset=${offset}`)
      await expectText(`Download key ${text} Value Download value ${text} Headers Name Value ${text} ${text}`)
    }
    await browser.open('/topics/odd/records')
    const [csv, json] = [await browser.download('Export CSV'), await browser.download('Export JSON')]
    assert.doesNotMatch(`${csv.content}${json.content}`, /[\x1b\x07\u009b\u202e]/)
    assert(`${csv.content}`.endsWith(`,"'${FORMULA}","'${FORMULA}","'${FORMULA}=${FORMULA}","",""\r\n`))
    const values = `${json.content}`
      .trimEnd()
      .split('\n')
      .map((line) => JSON.parse(line).value)
    assert.deepEqual(values, [MARKUP, ESCAPES, FORMULA])

    for (const [groupId, shown] of [
      [MARKUP + ESCAPES, MARKUP + ESCAPED],
      ['..', '..'],
      ['a/b?c#d%', 'a/b?c#d%'],
    ]) {
      await cluster.admin.setOffsets({ groupId, topic: 'odd', partitions: [{ partition: 0, offset: '1' }] })
      await browser.finds('/groups', shown)
      await browser.follow(shown)
      await expectText(`Groups / ${shown}`, 'Lag in records 2')
      await browser.submit('Delete group', {}, 'Delete')
    }
    await cluster.klamm(
      'schemas',
      'register',
      MARKUP,
      cluster.write('odd.avsc', { type: 'fixed', name: 'a', size: 1, doc: MARKUP }),
    )
    await browser.finds('/schemas', MARKUP)
    await browser.follow(MARKUP)
    await expectText(`Schemas / ${MARKUP}`)
    await browser.open(`/topics/odd/records?from=${encodeURIComponent(MARKUP + ESCAPES)}`)
    await expectText(MARKUP + ESCAPED)
    await browser.open(`/topics/${encodeURIComponent(MARKUP)}`)
    await expectText('Go to the overview')
    await browser.inspect('problem')
  },

  async 'binary records and one of 50 MB give usable pages'(browser, cluster) {
    await cluster.createTopic('large', { configEntries: [{ name: 'max.message.bytes', value: '60000000' }] })
    const [large, binary] = [
      Buffer.alloc(50_000_000, 'x'),
      Buffer.from(Array.from({ length: 256 }, (_, at) => 255 - at)),
    ]
    large.write('needle', large.length - 6)
    await cluster.produce('large', [{ key: 'large', value: large }])
    await cluster.produce('large', [
      { key: Buffer.from([0, 0, 0, 9, 9, 1]), value: binary },
      { key: 'gone', value: null },
    ])
    await browser.finds(
      '/topics/large/records',
      'xxx… 47.7 MiB',
      'hex 00 00 00 09 09 01 hex ff fe fd',
      'gone tombstone',
    )
    await browser.inspect('records-large')
    await browser.open('/topics/large/records?search=needle')
    await browser.sees('1 match in 3 records')
    for (const [offset, bytes, text] of /** @type {const} */ ([
      [0, large, '32 KiB of 47.7 MiB'],
      [1, binary, '00000000 ff fe'],
    ])) {
      await browser.finds(`/topics/large/record?partition=0&offset=${offset}`, text)
      await browser.inspect(`record-large-${offset}`)
      assert((await browser.download('Download value')).content.equals(bytes))
    }
  },

  async 'a long search shows its progress and stops'(browser, cluster) {
    await cluster.createTopic('long')
    for (let batch = 0; batch < 40; batch++)
      await cluster.produce('long', [{ value: `${batch}.`.padEnd(500_000, 'x') }])
    await browser.open('/quotas')
    const quota = { 'Client id': 'klamm-console', Quota: 'Fetched bytes per second', Limit: '500000' }
    await browser.submit('Set quota', quota, 'Save')
    await browser.open('/topics/long/records?search=39.')
    await browser.sees(/ [1-9]\d?% 0 matches/)
    await browser.press('Stop')
    await browser.inspect('search-stopped')
    const rest = await browser.page.getByRole('link', { name: 'Continue' }).getAttribute('href')
    await browser.open('/quotas')
    await browser.follow('Remove')
    await browser.open(`${rest}`)
    await browser.sees(/100% 1 match in [1-3]?\d records?/)
  },

  async 'a read-only console changes nothing'(browser, cluster) {
    await cluster.withConsole(['--read-only', '--allow-host', 'console.example'], async (url) => {
      for (const page of ['topics', 'topics/orders', 'topics/orders/records', 'topics/orders/settings', 'users']) {
        await browser.finds(`${url}/${page}`, 'Read-only', /orders|alice/)
        assert.equal(await browser.page.locator('form[method=post], [data-fills]').count(), 0)
      }
      await browser.finds(`${url}/topics/orders/empty`, 'Read-only', 'This deletes')
      assert.equal(await browser.page.locator('form[method=post]').count(), 0)
      await browser.finds(`${url}/topics/customers/records`, '"name":"Ann"')
      for (const page of ['new-schema', 'schemas/parcel/new', 'new-connector?class=a', 'connectors/a/edit']) {
        await browser.finds(`${url}/${page}`, 'This console is read-only')
      }
      assert.equal((await request(`${url}/topics`, {}, 'name=refused')).statusCode, 403)
      assert.equal((await request(`${url}/topics`, { host: 'console.example' })).statusCode, 200)
    })
    assert(!(await cluster.admin.listTopics()).includes('refused'))
  },

  async 'brokers that are down give usable pages'(browser, cluster) {
    const replicaAssignment = [0, 1, 2].map((id) => ({ partition: id, replicas: [id] }))
    await cluster.createTopic('spread', { numPartitions: -1, replicationFactor: -1, replicaAssignment })
    await cluster.produce(
      'spread',
      [0, 1, 2].map((partition) => ({ partition, value: `on broker ${partition}` })),
    )
    await cluster.admin.setOffsets({
      groupId: 'audit',
      topic: 'spread',
      partitions: [0, 2].map((partition) => ({ partition, offset: '0' })),
    })
    cluster.stopBroker(2)
    await browser.finds('/', /Failing: Broker 2 is down\. \d+ partitions? \w+ offline/, 'Brokers up 2 of 3', '2 Down')
    await browser.sees(/critical/i)
    await browser.inspect('overview-down')
    await browser.finds('/topics', 'orders 3 under-replicated', 'spread 1 offline')
    await browser.finds('/topics/orders', '2 offline')
    await browser.inspect('topic-down')
    await browser.finds('/topics/spread/records', 'on broker 0', 'on broker 1', 'for these partitions: 2')
    await browser.finds('/groups/audit', 'Lag in records ≥ 1', 'No leader answers')
    await browser.finds('/topics/spread/records/export', 'would be incomplete')
    await expectUnknownFlow(browser)
    for (const id of [0, 1]) cluster.stopBroker(id)
    for (const page of ['/topics', '/']) await browser.finds(page, 'No answer', 'can be reached')
    await browser.inspect('overview-unreachable')
  },

  async 'klamm down stops the console, and a taken port does not stop the cluster'(_, cluster) {
    await cluster.klamm('down', '--delete-data')
    await assert.rejects(request(`${cluster.url}/healthz`, {}), { code: 'ECONNREFUSED' })
    const taken = Number(new URL(`${cluster.environment.KLAMM_CONNECT}`).port)
    assert.match(await cluster.up(taken), new RegExp(`is ready at[^]*port ${taken} is not free.*no console`))
  },
}

/** @type {import('./checks').Checks} */
const ofSecuredCluster = {
  'other sites cannot act': otherSitesCannotAct,

  async 'nothing is visible without a login'(browser, cluster) {
    const cookie = (await browser.page.context().cookies()).map(({ name, value }) => `${name}=${value}`).join('; ')
    const status = async (/** @type {string} */ page) =>
      (await request(cluster.url + page, { cookie, host: new URL(cluster.url).host })).statusCode
    assert.equal(await status('/topics'), 200)
    await browser.follow('Log out')
    const pages = ['/topics', '/stream', '/topics/orders/records/export', '/flow', '/flow/picture/stream']
    assert.deepEqual(await Promise.all(pages.map(status)), [303, 401, 401, 303, 401])
    await browser.open('/topics/orders/records?search=Oslo')
    await browser.fill({ User: 'alice', Password: 'wrong' })
    await browser.press('Log in')
    await browser.sees('does not accept this user and password')
    await browser.inspect('login')
    await browser.fill({ Password: 'wonder land' })
    await browser.follow('Log in')
    await browser.sees('60 matches')
    // The file of the settings has the admin's password.
    assert.match(fs.readFileSync(`${cluster.environment.KLAMM_COMMAND_CONFIG}`, 'utf8'), /username="admin"/)
    await cluster.withConsole([], (url) => browser.finds(`${url}/topics`, 'Log in'))
  },

  async 'a user can do only what the ACLs allow'(browser, cluster) {
    await browser.open('/')
    await browser.sees('Topics 1', 'need the permission Describe on the cluster', /checks? passed/)
    assert.doesNotMatch(await browser.text(), /customers|payments|billing/)
    await browser.inspect('overview-restricted')
    await browser.open('/topics')
    assert.deepEqual(await browser.column(0), ['orders'])
    for (const page of ['topics/customers/records', 'groups/billing', 'users', 'acls', 'quotas', 'connectors']) {
      await browser.finds(`/${page}`, 'Not permitted')
    }
    await browser.finds('/schemas', 'No schemas')
    await browser.finds('/topics/orders/records', 'Export JSON')
    assert.doesNotMatch(await browser.text(), /Produce a record/)
    const produce = "fetch(location.href, { method: 'POST', body: 'key=k' }).then((response) => response.text())"
    assert.match(await browser.page.evaluate(produce), /AUTHORIZATION_FAILED/)
    await browser.open('/topics/orders')
    assert.doesNotMatch(await browser.text(), /Delete topic|Add partitions/)
    await browser.logIn('admin', cluster.password)
  },

  async 'open tabs end with their login'(browser, cluster) {
    await cluster.createTopic('tails')
    const grant = ['--operation=All', '--cluster', '--topic=*', '--group=*']
    const tabs = { changed: '/topics/tails/records?from=live', deleted: '/' }
    /** @type {Browser[]} */
    const others = []
    for (const [user, address] of Object.entries(tabs)) {
      await browser.open('/users')
      await browser.submit('Add user', { User: user, Password: 'first' }, 'Save')
      await cluster.klamm('acls', 'add', `--allow-principal=User:${user}`, ...grant)
      const page = await browser.page.context().browser()?.newPage()
      const other = new Browser(/** @type {import('playwright-core').Page} */ (page), cluster)
      await other.logIn(user, 'first')
      await other.open(address)
      others.push(other)
    }
    const [changed, deleted] = others
    await deleted.sees(/checks? passed/)

    // The same password again ends nothing.
    await browser.submit('Add user', { User: 'changed', Password: 'first' }, 'Save')
    await eventually(async () => {
      await cluster.produce('tails', [{ value: 'still here' }])
      assert.match(await changed.text(), /still here/)
    })

    const failures = () => cluster.failedLogins()
    const [before, began] = [await failures(), Date.now()]
    await browser.submit('Add user', { User: 'changed', Password: 'second' }, 'Save')
    await browser.follow('Delete', 'deleted')
    for (const other of others) await other.page.waitForURL(/\/login\?next=/)
    assert(Date.now() - began < 60_000)
    assert((await failures()) - before < 10)

    await changed.fill({ User: 'changed', Password: 'second' })
    await changed.follow('Log in')
    assert.match(changed.page.url(), /records\?from=live/)
    for (const other of others) {
      other.expectNoErrors()
      await other.page.close()
    }
    await cluster.klamm('users', 'delete', 'changed')
    await cluster.admin.deleteTopics({ topics: ['tails'] })
    await cluster.connect() // KafkaJS's producer would ask for the deleted topic with each new one
  },

  async 'the question warns about the own account'(browser) {
    await browser.open('/users')
    const questions = await browser.page.locator('[action="/users/delete"]').evaluateAll((forms) =>
      forms.map((form) => `${form.dataset.confirm}`).filter((text) => text.includes('your own account')),
    )
    assert.equal(questions.length, 1)
    assert.match(questions[0], /^Delete admin\? /)
  },

  async '10,000 topics give usable pages'(browser, cluster) {
    for (let first = 0; first < 10_000; first += 1000) {
      const names = Array.from({ length: 1000 }, (_, index) => `tenant-${`${first + index}`.padStart(4, '0')}`)
      const topics = names.map((topic) => ({ topic, numPartitions: 1, replicationFactor: 1 }))
      await cluster.admin.createTopics({ topics, waitForLeaders: false, timeout: 60_000 })
    }
    await browser.finds('/topics', /Topics: 10,00\d/, 'Page 1 of 101')
    await browser.inspect('topics-many')
    await browser.follow('Next')
    await browser.sees('tenant-0150', 'Page 2 of 101')
    await browser.fill({ Filter: 'T-999' })
    await browser.page.keyboard.press('Enter')
    await eventually(async () => assert.equal((await browser.column(0)).length, 10))
    await browser.open('/')
    await browser.sees(/Topics 10,00\d/, /checks? passed/)
    await expectFoldedFlow(browser, cluster)
  },

  async 'the console of klamm up needs no route to the advertised host'(browser, cluster) {
    await cluster.klamm('down', '--delete-data')
    await cluster.up(cluster.port + 2, '--advertise', 'kafka.invalid')
    await browser.logIn('admin', cluster.read('admin.password').trim())
    await browser.sees('Healthy')
    await browser.finds('/schemas', 'No schemas')
  },
}

module.exports = { ofPlainCluster, ofSecuredCluster }
