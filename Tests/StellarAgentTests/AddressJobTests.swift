import StellarCore
import StellarPlanning
import Testing

@testable import StellarAgent

struct AddressJobTests {
    /// Three published nodes, as seen from the first.
    private var three: AddressSurvey {
        AddressSurvey(
            members: [.init(addresses: ["a"], isSelf: true), .init(addresses: ["b"]), .init(addresses: ["c", "c::"])],
            published: ["a", "b", "c", "c::"]
        )
    }

    private func run(_ addresses: [String], at time: Int64, on node: String = "n0") -> JobRun {
        var run = JobRun(
            replica: ContainerID(app: "dns", service: "update", replica: 0),
            number: 1,
            node: node,
            trigger: .schedule,
            specification: SpecificationHash("1"),
            startedAt: time
        )
        run.addresses = addresses
        run.state = .succeeded
        return run
    }

    @Test func aLostNodeStaysWhileItAnswers() {
        var survey = three
        #expect(survey.targets.isEmpty && !survey.mayBeCutOff)
        survey.members[2].isAvailable = false
        #expect(survey.targets == ["a", "b", "c", "c::"])
        survey.answering = ["b", "c"]
        #expect(survey.healthy == ["a", "b", "c", "c::"])
        survey.answering = ["b"]
        #expect(survey.healthy == ["a", "b"])
        #expect(!survey.mayBeCutOff)
    }

    @Test func anIsolatedNodeActsOnlyIfItHadOnePeer() {
        var survey = three
        survey.members[2].isAvailable = false
        #expect(survey.mayBeCutOff)
        survey.members.remove(at: 1)
        #expect(!survey.mayBeCutOff)
    }

    @Test func aNewAddressMustServe() {
        var survey = three
        survey.published = nil
        survey.members[0].isProxyRunning = false
        survey.answering = ["c"]
        #expect(survey.healthy == ["c"])
        survey.canProbeIPv6 = false
        #expect(survey.healthy == ["c", "c::"])
    }

    @Test func changesFailuresAndPartitionsCauseRuns() {
        let trigger = AddressTrigger(known: [])
        var last = run(["a"], at: 100)
        #expect(trigger.isDue(last, after: []))
        #expect(!trigger.isDue(run([], at: 200), after: [last]))
        #expect(!trigger.isDue(run(["a"], at: 200), after: [last]))
        #expect(trigger.isDue(run(["b"], at: 200), after: [last]))
        #expect(trigger.isDue(run(["a"], at: 200), after: [last], scheduledSince: 150))
        #expect(trigger.isDue(run(["a"], at: 200), after: [run(["b"], at: 90, on: "n1"), last]))
        last.state = .failed
        #expect(trigger.isDue(run(["a"], at: 110), after: [last]))
        #expect(!trigger.isDue(run(["a"], at: 110), after: [last, last]))
    }

    @Test func eachFamilyHasAVariable() {
        let service = Service(name: "update", image: "dns").with(publicAddresses: ["a", "b", "c::"])
        #expect(service.process.env == ["STELLAR_PUBLIC_IPV4=a b", "STELLAR_PUBLIC_IPV6=c::"])
    }
}
