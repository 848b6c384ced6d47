package lookup

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"
	"time"
)

// The application can only be asked about keys. To learn after a restart that an organization of the
// policy is suspended, a node therefore needs one of its keys, and a suspended customer may never send one
// again. So the node keeps the SHA-256 of one key of each such organization in a file, one on each line.
// They are encrypted with the cluster secret, because a guessable key can be found from its SHA-256.

// fileTimeout is how long a disk that hangs may delay the other work of watchPolicy.
const fileTimeout = 2 * time.Second

// rememberedKeys is that file. Only the goroutine of watchPolicy uses it.
type rememberedKeys struct {
	path    string // "": there is no file
	cipher  cipher.Block
	pending []Hash          // from the file, and not looked up yet
	members map[string]Hash // by the organization's ID
	written []byte          // what the file has
	busy    chan struct{}   // has an element while the disk is in use
}

// loadRememberedKeys reads the file, and skips lines that are damaged.
func loadRememberedKeys(w *worker) *rememberedKeys {
	r := &rememberedKeys{path: w.config.MemberFile, busy: make(chan struct{}, 1)}
	if r.path == "" {
		return r
	}
	key := hmac.New(sha256.New, w.config.Secret)
	key.Write([]byte("sluice organization keys"))
	r.cipher, _ = aes.NewCipher(key.Sum(nil)) // the length is valid
	text, err := r.onDisk(func() ([]byte, error) { return os.ReadFile(r.path) })
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		w.config.Log.Warn("cannot read the keys of listed organizations, so their suspensions apply only after a request with a looked-up key", "error", err)
	}
	for line := range bytes.FieldsSeq(text) {
		if hash, err := hex.AppendDecode(nil, line); err == nil && len(hash) == len(Hash{}) {
			r.pending = append(r.pending, eachBlock(Hash(hash), r.cipher.Decrypt))
		}
	}
	r.written = text
	return r
}

// lookUp asks the application about the keys from the file, until a request fails.
func (r *rememberedKeys) lookUp(w *worker) {
	for len(r.pending) > 0 {
		some := r.pending[:min(len(r.pending), listedAtOnce)]
		if !w.askAboutListed(some) {
			return
		}
		r.pending = r.pending[len(some):]
	}
}

// save writes the file if it has changed. It keeps a key for as long as that describes its organization.
func (r *rememberedKeys) save(w *worker) {
	if r.path == "" {
		return
	}
	members := make(map[string]Hash)
	for o := range w.policy.Load().AllOrganizations() {
		key, organization := r.members[o.Name], organizationHash(o.Name)
		if last := w.table.lastRecord(&key); last.describedOrganization() == o.Name {
			members[o.Name] = key
		} else if e := w.table.members.firstOf(&organization); e != nil {
			members[o.Name] = e.hash
		}
	}
	r.members = members
	text := r.encode(slices.AppendSeq(slices.Clone(r.pending), maps.Values(members)))
	if bytes.Equal(text, r.written) {
		return
	}
	if _, err := r.onDisk(func() ([]byte, error) { return nil, replaceFile(r.path, text) }); err != nil {
		w.config.Log.Warn("cannot save the keys of listed organizations, so a restart may interrupt their suspensions", "error", err)
		return
	}
	r.written = text
}

func (r *rememberedKeys) encode(hashes []Hash) (text []byte) {
	slices.SortFunc(hashes, func(a, b Hash) int { return bytes.Compare(a[:], b[:]) })
	for _, hash := range slices.Compact(hashes) {
		hash = eachBlock(hash, r.cipher.Encrypt)
		text = append(hex.AppendEncode(text, hash[:]), '\n')
	}
	return text
}

// eachBlock encrypts or decrypts a hash. Its blocks look random, so they need no chaining.
func eachBlock(hash Hash, crypt func(dst, src []byte)) Hash {
	for block := range slices.Chunk(hash[:], aes.BlockSize) {
		crypt(block, block)
	}
	return hash
}

var errDiskHangs = errors.New("the disk of --data-dir is not responding")

// onDisk returns the result of do, but waits for fileTimeout at most. Only one such call runs at a time.
func (r *rememberedKeys) onDisk(do func() ([]byte, error)) ([]byte, error) {
	select {
	case r.busy <- struct{}{}:
	default:
		return nil, errDiskHangs
	}
	var text []byte
	done := make(chan error, 1)
	go func() {
		var err error
		text, err = do()
		<-r.busy
		done <- err
	}()
	select {
	case err := <-done:
		return text, err
	case <-time.After(fileTimeout):
		return nil, errDiskHangs
	}
}

// replaceFile leaves either the old contents or the new ones, even if the machine fails.
func replaceFile(path string, text []byte) error {
	f, err := os.OpenFile(path+".new", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), path)
}
