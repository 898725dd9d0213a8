import Testing

@testable import StellarRuntime

struct ExecFailureTests {
    @Test func aFullDiskIsNotAMissingProgram() {
        #expect(ContainerRuntime.isHostFailure("exec failed: open /tmp/runc-process1: no space left on device"))
        #expect(!ContainerRuntime.isHostFailure("exec failed: stat /no/such: no such file or directory"))
    }
}
