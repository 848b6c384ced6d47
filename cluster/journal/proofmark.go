package journal

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
)

// proofMarkName is a file that exists while the node admits only nodes that prove the cluster secret.
// It names the process that wrote it, by its first segment. So it no longer counts once release 0.6.0,
// which ignores the file, has used the directory.
const proofMarkName = "demands-proof"

// SetDemandsProof sets what the next process finds in [Loaded.DemandedProof]. It doesn't wait for the disk.
func (j *Journal) SetDemandsProof(demands bool) { j.demandsProof.Store(demands) }

func proofMark(life uint64) string { return strconv.FormatUint(life, 10) + "\n" }

func hasProofMark(dir string, life uint64) bool {
	content, _ := os.ReadFile(filepath.Join(dir, proofMarkName))
	return string(content) == proofMark(life)
}

// storeProofMark writes or removes the file, if it is out of date. After a failure, the next call tries
// again. Only the goroutine that writes may call it.
func (j *Journal) storeProofMark() {
	demands := j.demandsProof.Load()
	if demands == j.writer.demandsProof || j.writer.life == 0 {
		return
	}
	var err error
	if name := filepath.Join(j.Dir, proofMarkName); demands {
		err = os.WriteFile(name, []byte(proofMark(j.writer.life)), 0o600)
	} else {
		err = os.Remove(name)
	}
	if err == nil || !demands && errors.Is(err, fs.ErrNotExist) {
		j.writer.demandsProof = demands
	}
}
