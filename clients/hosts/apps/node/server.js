// An Express application.
const { bearer, limitErrors, rateLimit } = require('@overten/sluice')
const express = require('express')
const { limiter, run } = require('./common')

exports.listen = () =>
  express()
    .get('/check', rateLimit(limiter, { key: bearer() }), (_, response) => response.end())
    .get('/run', async (request, response) => response.end(await run(request.get('X-Api-Key'))))
    .use(limitErrors)
    .listen(process.env.PORT, '127.0.0.1')
