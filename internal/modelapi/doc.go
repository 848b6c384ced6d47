// Package modelapi knows the HTTP APIs of OpenAI and Anthropic, which most model servers speak: what a [Request] will
// use at most, what an [Answer] has used, and how an [API] writes errors and limits. It knows no limiter.
package modelapi
