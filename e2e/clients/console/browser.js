// Headless Chromium, with the steps of a person: labels and roles find the elements.
// @ts-check
'use strict'

const assert = require('node:assert/strict')
const fs = require('node:fs')
const path = require('node:path')
const axe = require('axe-core')
const { chromium } = require('playwright-core')
const { LIMIT_MS, eventually } = require('./cluster')

const WIDE = { width: 1280, height: 800 }
const NARROW = { width: 390, height: 800 }
const PAGE_BYTES_MAX = 100_000

/** Chromium would otherwise call its vendor. */
const ARGUMENTS = [
  '--disable-gpu',
  '--disable-quic',
  '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE localhost, EXCLUDE 127.0.0.1',
]

class Browser {
  /** @type {string[]} errors of scripts, breaches of the content security policy, and alerts */
  errors = []

  /**
   * @param {import('playwright-core').Page} page
   * @param {import('./cluster').Cluster} cluster
   */
  constructor(page, cluster) {
    this.page = page
    this.cluster = cluster
    page.setDefaultTimeout(LIMIT_MS)
    page.on('pageerror', (error) => this.errors.push(String(error)))
    page.on('console', (line) => /Content.Security.Policy/.test(line.text()) && this.errors.push(line.text()))
    page.on('dialog', (dialog) => {
      if (dialog.type() !== 'confirm') this.errors.push(`a script has opened ${dialog.message()}`)
      return dialog.accept()
    })
  }

  /**
   * @param {import('./cluster').Cluster} cluster
   * @returns {Promise<Browser>}
   */
  static async start(cluster) {
    const candidates = (process.env.PATH ?? '').split(':').map((folder) => path.join(folder, 'chromium'))
    const executablePath = candidates.find((file) => fs.existsSync(file))
    assert(executablePath, 'Chromium is missing: run `apt-get install chromium`')
    const program = await chromium.launch({ executablePath, args: ARGUMENTS })
    const browser = new Browser(await program.newPage({ viewport: WIDE }), cluster)
    if (cluster.kind === 'secured') await browser.logIn('admin', cluster.password)
    return browser
  }

  /**
   * @param {string} user
   * @param {string} password
   */
  async logIn(user, password) {
    await this.open('/login')
    await this.fill({ User: user, Password: password })
    await this.follow('Log in')
  }

  /** @param {string} address */
  async open(address) {
    await this.page.goto(new URL(address, this.cluster.url).href)
  }

  /** @returns {Promise<import('playwright-core').Locator>} the open dialog, or else the page */
  async scope() {
    const dialog = this.page.locator('dialog[open]')
    return (await dialog.count()) ? dialog : this.page.locator('body')
  }

  /** @param {Record<string, string>} fields by the beginning of their labels */
  async fill(fields) {
    for (const [label, value] of Object.entries(fields)) {
      const field = (await this.scope()).getByLabel(new RegExp(`^${label}`)).and(this.page.locator('[name]:visible'))
      if (await field.evaluate((one) => one.tagName === 'SELECT')) await field.selectOption({ label: value })
      else await field.fill(value)
    }
  }

  /**
   * Presses the first button or link with this name.
   * @param {string} name
   * @param {string} row text in the row of a table that has the button
   */
  async press(name, row = '') {
    const scope = row ? this.page.getByRole('row').filter({ hasText: row }) : await this.scope()
    const options = { name, exact: true }
    await scope.getByRole('button', options).or(scope.getByRole('link', options)).first().click()
  }

  /**
   * Like `press`, and waits for the next page.
   * @param {string} name
   * @param {string} row
   */
  async follow(name, row = '') {
    await Promise.all([this.page.waitForEvent('load'), this.press(name, row)])
  }

  /**
   * Opens a dialog, fills it in, and sends it.
   * @param {string} dialog
   * @param {Record<string, string>} fields
   * @param {string} button
   */
  async submit(dialog, fields, button) {
    await this.press(dialog)
    await this.fill(fields)
    await this.follow(button)
  }

  /** @returns {Promise<string>} the visible text, with single spaces */
  async text() {
    return (await this.page.locator('body').innerText()).replace(/\s+/g, ' ')
  }

  /**
   * Waits until the page shows all this.
   * @param {(string | RegExp)[]} expected
   */
  sees(...expected) {
    return eventually(async () => this.expectIn(await this.text(), expected))
  }

  /**
   * Loads a page again and again until it shows all this.
   * @param {string} address
   * @param {(string | RegExp)[]} expected
   */
  finds(address, ...expected) {
    return eventually(() => this.open(address).then(async () => this.expectIn(await this.text(), expected)))
  }

  /**
   * @param {string} text
   * @param {(string | RegExp)[]} expected
   */
  expectIn(text, expected) {
    for (const one of expected) assert(one instanceof RegExp ? one.test(text) : text.includes(one), `no ${one}`)
  }

  /**
   * @param {number} index
   * @returns {Promise<string[]>} the cells of a column of the first table
   */
  column(index) {
    return this.page
      .locator('table')
      .first()
      .locator(`td:nth-child(${index + 1})`)
      .allInnerTexts()
  }

  /**
   * @param {string} name of a link
   * @returns {Promise<{name: string, content: Buffer}>}
   */
  async download(name) {
    const [download] = await Promise.all([this.page.waitForEvent('download'), this.press(name)])
    return { name: download.suggestedFilename(), content: fs.readFileSync(await download.path()) }
  }

  /**
   * Checks the size of the page, its width on a phone, and its accessibility in light and dark.
   * @param {string} name of the screenshots
   */
  async inspect(name) {
    const page = this.page
    const bytes = await page.evaluate('performance.getEntriesByType("navigation")[0].decodedBodySize')
    assert(Number(bytes) < PAGE_BYTES_MAX, `${name} has ${bytes} bytes`)
    await page.evaluate(axe.source)
    const dark = { runOnly: ['color-contrast', 'link-in-text-block'] }
    for (const [colorScheme, options] of /** @type {const} */ ([
      ['dark', dark],
      ['light', {}],
    ])) {
      await page.emulateMedia({ colorScheme })
      await this.screenshot(`${name}-${colorScheme}`)
      /** @type {axe.Result[]} */
      const violations = await page.evaluate(
        `axe.run(${JSON.stringify({ ...options, preload: false, resultTypes: ['violations'] })})
           .then((results) => results.violations)`,
      )
      const serious = violations.filter(({ impact }) => impact === 'serious' || impact === 'critical')
      assert.deepEqual(
        serious.map(({ id, nodes }) => `${name}, ${colorScheme}: ${id} in ${nodes[0].html}`),
        [],
      )
    }
    await page.setViewportSize(NARROW)
    await this.screenshot(`${name}-narrow`)
    const width = await page.evaluate('document.documentElement.scrollWidth')
    await page.setViewportSize(WIDE)
    assert(Number(width) <= NARROW.width, `${name} is ${width} pixels wide on a phone`)
  }

  /**
   * Like `inspect`, but only on the plain cluster, for a page that is the same on both.
   * @param {string} name
   */
  async inspectOnce(name) {
    if (this.cluster.kind === 'plain') await this.inspect(name)
  }

  /** @param {string} name */
  async screenshot(name) {
    const folder = process.env.SCREENSHOTS
    if (folder) await this.page.screenshot({ path: path.join(folder, `${this.cluster.kind}-${name}.png`) })
  }

  expectNoErrors() {
    assert.deepEqual(this.errors.splice(0), [])
  }

  /** @returns {Promise<string>} */
  async describe() {
    return `${this.page.url()}\n${(await this.text().catch(String)).slice(0, 1200)}`
  }

  async stop() {
    await this.page.context().browser()?.close()
  }
}

module.exports = { Browser }
