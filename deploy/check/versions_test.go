package check_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"helm.sh/helm/v4/pkg/chart/common"
	helmchart "helm.sh/helm/v4/pkg/chart/v2"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
)

// minKubernetes returns the oldest release that the chart can be installed on: Chart.yaml names it.
func minKubernetes(c *helmchart.Chart) (*common.KubeVersion, error) {
	oldest, isMin := strings.CutPrefix(c.Metadata.KubeVersion, ">=")
	release, whole := strings.CutSuffix(oldest, "-0")
	if !isMin || !whole {
		return nil, fmt.Errorf("kubeVersion %q is not of the form >=1.30.0-0", c.Metadata.KubeVersion)
	}
	return common.ParseKubeVersion(release)
}

// The README names the oldest release of Kubernetes that the chart accepts.
func TestReadmeNamesTheOldestKubernetes(t *testing.T) {
	c, err := loader.Load(chart)
	if err != nil {
		t.Fatal(err)
	}
	oldest, err := minKubernetes(c)
	if err != nil {
		t.Fatal(err)
	}
	readme, err := os.ReadFile(chartReadme)
	if err != nil {
		t.Fatal(err)
	}
	if row := fmt.Sprintf("| Kubernetes | %s.%s |", oldest.Major, oldest.Minor); !strings.Contains(string(readme), row) {
		t.Errorf("no row %q", row)
	}
}

// What only newer versions of other programs know has the oldest one in the same line.
func TestLinesNameTheVersionThatTheyNeed(t *testing.T) {
	for _, test := range []struct {
		file, needs string
		versions    []string
	}{
		{chartReadme, "`minReadySeconds`", []string{"| Kubernetes | 1.34 |"}},
	} {
		text, err := os.ReadFile(test.file)
		if err != nil {
			t.Fatal(err)
		}
		lines := strings.Split(string(text), "\n")
		i := slices.IndexFunc(lines, func(line string) bool { return strings.Contains(line, test.needs) })
		if i < 0 {
			t.Errorf("%s: no %s", test.file, test.needs)
			continue
		}
		for _, version := range test.versions {
			if !strings.Contains(lines[i], version) {
				t.Errorf("%s: %q does not name %s", test.file, lines[i], version)
			}
		}
	}
}
