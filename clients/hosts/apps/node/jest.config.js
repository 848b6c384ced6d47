// Tests get a copy of `process` that receives no signals, so the real one passes SIGTERM on by a file.
process.once('SIGTERM', () => require('node:fs').writeFileSync(`${process.env.FOLDER}/stop`, ''))

module.exports = { fakeTimers: { enableGlobally: true }, modulePathIgnorePatterns: ['/next/'], testTimeout: 600_000 }
