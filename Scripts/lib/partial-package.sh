# shellcheck shell=bash
# Makes a copy of the package that has only some test files, because the tests take longer to compile than the
# libraries. The caller works in the package's root.

# usage: partial_package FOLDER <SWIFT
# Links the package's files into FOLDER, and appends the standard input to the manifest there.
partial_package() {
    local entry
    mkdir -p "$1"
    # Tests read the documentation and follow its links.
    for entry in Sources Tests Demos Scripts README.md CONTRIBUTING.md CHANGELOG.md LICENSE; do
        ln -sfn "$PWD/$entry" "$1/$entry"
    done
    cat Package.swift - >"$1/Package.swift.new"
    # An unchanged manifest keeps its date, so that the build is not planned again.
    cmp -s "$1/Package.swift.new" "$1/Package.swift" || cp "$1/Package.swift.new" "$1/Package.swift"
}

# usage: only_files TEST_FOLDER PATTERN
# Prints Swift that keeps only the files of a test target that match, and only the dependencies that they import.
only_files() (
    cd "$1" || exit
    files=$(find . -name '*.swift' | cut -c3- | sort)
    imports=$(grep -E "$2" <<<"$files" | xargs sed -nE 's/^ *[@a-z ]*import ([A-Za-z]+)$/"\1",/p' | sort -u)
    echo "if let target = package.targets.first(where: { \$0.path == \"$1\" }) {"
    echo "    target.exclude += [$(grep -Ev "$2" <<<"$files" | sed 's/.*/"&",/')]"
    echo "    let imports = [$imports]"
    echo "    target.dependencies = package.targets.map(\\.name).filter(imports.contains).map { .byName(name: \$0) }"
    echo "}"
)
