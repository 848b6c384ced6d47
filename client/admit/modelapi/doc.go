// Package modelapi reads the requests and responses of the OpenAI and Anthropic HTTP APIs, which
// most model servers implement, to count their tokens. It estimates the tokens of a [Request],
// counts those of an [Answer], and writes errors and limits in the format of an [API]. A [Price]
// turns tokens into units. The package doesn't call the limiter.
//
// The Python and Node.js clients estimate and count in the same way. clients/usage-cases.json has
// the cases that all three must pass.
package modelapi
