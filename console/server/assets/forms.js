// Forms that the server checks and shows again until they are saved (src/drafts.rs). It runs after console.js.
// @ts-check
'use strict'

/** @typedef {HTMLInputElement | HTMLTextAreaElement} TextField */

/**
 * @param {ParentNode} parent
 * @returns {TextField[]}
 */
function textFields(parent) {
  return Array.from(parent.querySelectorAll('input[id], textarea[id]'))
}

/**
 * Replaces an input with a text area, because an input drops the line breaks of a key or a query.
 * @param {TextField} input
 * @returns {TextField}
 */
function withLines(input) {
  if (input instanceof HTMLTextAreaElement) return input
  const area = document.createElement('textarea')
  for (const { name, value } of Array.from(input.attributes)) area.setAttribute(name, value)
  area.value = input.value
  area.rows = 4
  input.replaceWith(area)
  return area
}

/**
 * Shows the server's form. It lacks typed secrets, and what was typed while the request was under way.
 * @param {HTMLFormElement} form
 * @param {string} html of the whole page
 * @param {Map<string, string>} sent the texts by the ids of their fields
 */
function showDraft(form, html, sent) {
  const template = document.createElement('template')
  template.innerHTML = html
  const typed = new Map(textFields(form).map((field) => [field.id, field.value]))
  const opened = Array.from(form.querySelectorAll('details[open]'), (details) => details.id)
  const focused = document.activeElement?.id ?? ''

  form.replaceChildren(...Array.from(template.content.querySelector('form[data-draft]')?.children ?? []))
  for (const field of textFields(form)) {
    const text = typed.get(field.id)
    if (text === undefined || !('keep' in field.dataset || text !== sent.get(field.id))) continue
    const target = text.includes('\n') ? withLines(field) : field
    target.value = text
  }
  form.querySelectorAll('details').forEach((details) => (details.open ||= opened.includes(details.id)))

  /** @type {HTMLElement | null} */
  const news = form.querySelector('#outcome:not(:empty), [data-focus]')
  if (news) news.focus()
  else document.getElementById(focused)?.focus({ preventScroll: true })
}

/**
 * @param {HTMLFormElement} form
 * @param {string} action the value of the field `do`
 */
async function sendDraft(form, action) {
  if (form.ariaBusy === 'true') return
  form.ariaBusy = 'true'
  const sent = new Map(textFields(form).map((field) => [field.id, field.value]))
  const body = new URLSearchParams(Array.from(new FormData(form), ([name, value]) => [name, String(value)]))
  body.set('do', action)
  // A choice that is made meanwhile would be lost.
  const choices = Array.from(form.querySelectorAll('select, [type=checkbox]'))
  choices.forEach((choice) => choice.setAttribute('inert', ''))

  let refusal = ''
  try {
    const response = await fetch(form.action, { method: 'POST', body, headers: { accept: 'text/plain' } })
    if (response.status === 204) return location.assign(response.headers.get('location') ?? location.href)
    if (response.ok) showDraft(form, await response.text(), sent)
    else refusal = (await response.text()) || `The answer has the status ${response.status}.`
  } catch {
    refusal = 'The console has not answered. Look in another tab whether the change was made.'
  }

  form.ariaBusy = null
  choices.forEach((choice) => choice.removeAttribute('inert'))
  if (!refusal) return
  const outcome = document.getElementById('outcome')
  const notice = Object.assign(document.createElement('p'), { className: 'notice bad', textContent: refusal })
  outcome?.replaceChildren(notice)
  outcome?.focus()
}

for (const form of Array.from(document.forms).filter((one) => 'draft' in one.dataset)) {
  form.onsubmit = (event) => {
    event.preventDefault()
    sendDraft(form, event.submitter?.getAttribute('value') ?? 'check')
  }
  form.onchange = ({ target }) => {
    if (target instanceof HTMLElement && 'refresh' in target.dataset) sendDraft(form, 'refresh')
  }
  form.onpaste = (event) => {
    const input = event.target
    const text = event.clipboardData?.getData('text') ?? ''
    if (!(input instanceof HTMLInputElement) || !input.id.startsWith('setting-') || !/[\r\n]./.test(text)) return
    event.preventDefault()
    const range = { start: input.selectionStart ?? 0, end: input.selectionEnd ?? 0 }
    const area = withLines(input)
    area.setRangeText(text, range.start, range.end, 'end')
    area.focus()
  }
}
