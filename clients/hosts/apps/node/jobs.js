// A BullMQ worker, and the web server that submits its jobs.
const { createServer } = require('node:http')
const { Queue, QueueEvents, Worker } = require('bullmq')
const { statusOf } = require('./common')

const connection = { host: '127.0.0.1', port: Number(process.env.REDIS_PORT) }
const name = `jobs-${process.env.PORT}`

if (process.argv[2] === 'worker') {
  const worker = new Worker(name, job => statusOf(job.name, job.data.key), { connection, concurrency: 2 })
  process.once('SIGTERM', () => worker.close())
} else {
  const queue = new Queue(name, { connection })
  const events = new QueueEvents(name, { connection })
  const server = createServer(async (request, response) => {
    const job = await queue.add(request.url, { key: request.headers['x-api-key'] })
    response.writeHead(await job.waitUntilFinished(events)).end()
  })
  events.waitUntilReady().then(() => server.listen(process.env.PORT, '127.0.0.1'))
}
