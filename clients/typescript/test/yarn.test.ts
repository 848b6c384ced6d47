// The client works under Yarn's Plug'n'Play. test/run installs the project in the folder yarn.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { Cluster, connect } from './nodes.ts'

const project = join(import.meta.dirname, '../yarn')
const yarn = join(import.meta.dirname, '../node_modules/.bin/yarn')

const check = `
new Sluice(process.argv[2], { timeoutMs: 30000 }).check('key').then(decision => console.log(String(decision.decided)))
`
const files = {
  'app.cjs': `const { Sluice } = require('@overten/sluice')${check}`,
  'app.mjs': `import { Sluice } from '@overten/sluice'${check}`,
  'tracing.cjs': `if (require('node:worker_threads').workerData?.target) throw new Error("preloaded in the client's thread")`,
}

const commands = {
  'CommonJS': [yarn, 'node', 'app.cjs'],
  'an ES module': [yarn, 'node', 'app.mjs'],
  'a hook on the command line': ['--require', './.pnp.cjs', '--require', './tracing.cjs', 'app.cjs'],
}

test("under Plug'n'Play, the client's thread starts without the application's preloaded modules", async t => {
  const cluster = await Cluster.start(t, 1)
  await connect(t, cluster.target)
  for (const [name, source] of Object.entries(files)) writeFileSync(join(project, name), source)
  const env = { ...process.env, NODE_OPTIONS: `--require ${JSON.stringify(join(project, 'tracing.cjs'))}` }
  for (const [name, command] of Object.entries(commands)) {
    await t.test(name, async () => {
      const { stdout } = await promisify(execFile)(process.execPath, [...command, cluster.target], { cwd: project, env })
      assert.equal(stdout, 'true\n')
    })
  }
})
