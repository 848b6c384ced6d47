// The package's modules import each other in one direction only.
import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { test } from 'node:test'

const folder = dirname(createRequire(import.meta.url).resolve('@overten/sluice'))

/** Returns the package's modules that a module imports, in its code or in its type declarations. */
function importsOf(module: string): string[] {
  const text = ['js', 'd.ts'].map(extension => readFileSync(join(folder, `${module}.${extension}`), 'utf8')).join('\n')
  return [...text.matchAll(/(?:require\(|import\(|from )["']\.\/([\w-]+)\.js["']/g)].map(match => match[1]!)
}

test('there is no import cycle', () => {
  assert.ok(importsOf('contract').includes('errors'))
  const checked = new Set<string>()
  const visit = (module: string, path: string[]): void => {
    assert.ok(!path.includes(module), [...path, module].join(' imports '))
    if (checked.has(module)) return
    for (const imported of importsOf(module)) visit(imported, [...path, module])
    checked.add(module)
  }
  for (const file of readdirSync(folder).filter(name => name.endsWith('.js'))) visit(file.replace(/\.js$/, ''), [])
})
