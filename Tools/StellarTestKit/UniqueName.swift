/// Seven random letters and digits, to name something that all tests on the machine share, such as a cgroup. A process ID is
/// not unique, because each suite has its own PID namespace.
package func uniqueName() -> String {
    String((0..<7).compactMap { _ in "0123456789abcdefghijklmnopqrstuvwxyz".randomElement() })
}
