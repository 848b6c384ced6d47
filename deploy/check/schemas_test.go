//go:build schemas

package check_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"helm.sh/helm/v4/pkg/chart/v2/loader"
	"sigs.k8s.io/yaml"
)

func TestEnvoyGatewayObjectsAreValid(t *testing.T) {
	d, _ := gatewayDeployment(t)
	file := filepath.Join(t.TempDir(), "deployment.yaml")
	if err := os.WriteFile(file, must(yaml.Marshal(d))(t), 0o600); err != nil {
		t.Fatal(err)
	}
	oldest := must(minKubernetes(must(loader.Load(chart))(t)))(t)
	validate := exec.Command("go", "tool", "-modfile=validate.mod", "kubectl-validate", "--version", oldest.Major+"."+oldest.Minor, file, gatewayNodes)
	if out, err := validate.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}
