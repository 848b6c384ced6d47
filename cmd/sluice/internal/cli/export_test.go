package cli

type Content = content

const Certificates, PrivateKey, Tokens = certificates, privateKey, tokens

// In describes a flag whose file must have this content.
func (c content) In(flag, path string) FlagFile { return FlagFile{flag, path, c} }
