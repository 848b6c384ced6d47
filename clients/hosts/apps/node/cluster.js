// Two workers of node:cluster, which shut down gracefully with `once` listeners.
const cluster = require('node:cluster')

if (cluster.isPrimary) {
  const workers = [cluster.fork(), cluster.fork()]
  process.once('SIGTERM', () => workers.forEach(worker => worker.process.kill()))
  cluster.on('exit', (_, code) => (process.exitCode ||= code ?? 1))
} else {
  const server = require('./server').listen()
  process.once('SIGTERM', () => server.close(() => cluster.worker.disconnect()))
}
