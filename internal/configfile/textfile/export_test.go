package textfile

// ReadWithin is Read with another timeout for named pipes.
var ReadWithin = readWithin

const PipePoll = pipePoll
