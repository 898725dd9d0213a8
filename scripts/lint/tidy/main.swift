// Reads paths of Swift files from standard input, and prints each function that is too long.

while let path = readLine() {
    for breach in SourceFile(path: path).map(Functions.breaches) ?? [] { print(breach) }
}
