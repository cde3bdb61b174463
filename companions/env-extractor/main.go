// Command env-extractor writes its environment to a file, one NAME=value on each line.
//
// For the pull method "node", KubeVirt CDI 1.67 starts it in the user's image, so that the importer can derive labels from
// that image's environment. A DataImportCron starts it with -h, only to have the node pull the image.
package main

import (
	"flag"
	"log"
	"os"
	"strings"
)

func main() {
	path := flag.String("env-file", "/shared/env", "file to write")
	flag.Parse()
	log.SetFlags(0)
	log.SetPrefix("env-extractor: ")

	var lines strings.Builder
	for _, variable := range os.Environ() {
		// The rest of such a value would be read as another variable, and no label can hold a line break.
		if !strings.Contains(variable, "\n") {
			lines.WriteString(variable + "\n")
		}
	}
	if err := os.WriteFile(*path, []byte(lines.String()), 0o600); err != nil {
		log.Fatal(err)
	}
}
