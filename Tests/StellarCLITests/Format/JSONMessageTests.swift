import FoundationEssentials
import StellarAPI
import StellarCore
import SwiftProtobuf
import Testing

@testable import StellarCLI

@Suite("JSON")
struct JSONMessageTests {
    private struct Sample: JSONMessage {
        var members: KeyValuePairs<String, any JSONValue> {
            [
                "b": "x\"\\\n\u{01}\u{9B}é", "a": Int32(0), "empty": "", "number": Int64.max, "negative": Int64(-3),
                "list": [String](), "words": ["k", "l"], "no": false, "unset": Bool?.none, "none": UInt32(0).unlessZero,
                "map": ["z": "1", "k": "2"],
            ]
        }
    }

    @Test("Members keep their order, and only empty strings and missing values are omitted")
    func members() {
        #expect(
            Sample().jsonText() == #"""
                {
                  "b": "x\"\\\n\u0001\u009bé",
                  "a": 0,
                  "number": 9223372036854775807,
                  "negative": -3,
                  "list": [],
                  "words": [
                    "k",
                    "l"
                  ],
                  "no": false,
                  "map": {
                    "k": "2",
                    "z": "1"
                  }
                }
                """#
        )
    }

    @Test("A container has protocol names, labels as an object, and empty lists")
    func container() {
        let service = RuntimeReplica.with {
            ($0.name, $0.labels) = ("shop.web.0", ["tier=front", "plain", "a=b=c"])
            $0.endpoints = [
                .with { ($0.service, $0.protocol, $0.host, $0.port) = ("http", .http, "shop.example.org", 80) }
            ]
        }
        #expect(
            service.jsonText() == #"""
                {
                  "name": "shop.web.0",
                  "kind": "replica",
                  "labels": {
                    "a": "b=c",
                    "plain": "",
                    "tier": "front"
                  },
                  "endpoints": [
                    {
                      "service": "http",
                      "protocol": "http",
                      "host": "shop.example.org",
                      "port": 80,
                      "url": "http://shop.example.org/"
                    }
                  ],
                  "ports": []
                }
                """#
        )
    }

    @Test("The options of an SRV record are typed, a time is RFC 3339, a duration is in seconds")
    func values() {
        let record = NameserverRecord.with { record in
            (record.type, record.name, record.value, record.ttl) = (.srv, "_a._tcp.x", "y", 5)
            (record.srv.service, record.srv.protocol) = ("a", "tcp")
            (record.srv.priority, record.srv.weight, record.srv.port) = (1, 2, 3)
        }
        let options = #""options":{"service":"a","protocol":"tcp","priority":1,"weight":2,"port":3}"#
        #expect(JSONNode(record.json).text(indented: false).filter { $0 != " " }.contains(options))
        let time = Google_Protobuf_Timestamp.with { $0.seconds = 1_000_000_000 }
        #expect(time.json == .string("2001-09-09T01:46:40Z"))
        let upstream = ProxyUpstream.with { $0.latency = .init(seconds: 1, nanos: 500_000_000) }
        #expect(JSONNode(upstream.json)["latency_seconds"]?.value == .number("1.5"))
    }

    @Test(arguments: [
        (["ls", "--typo"], SctlExit.failure), (["exec"], .commandNotRun),
        (["-a", "unix:///none", "run", "a"], .commandNotRun),
    ])
    func everyErrorIsJSON(arguments: [String], expected: SctlExit) async {
        let transcript = Transcript()
        let status = await SctlMain.run(arguments: ["-o", "json"] + arguments, console: transcript.console)
        #expect(status == expected && transcript.error.hasPrefix(#"{"message":"#), "\(transcript.error)")
    }

    @Test("An error has its code and the exit status")
    func failure() {
        let failure = Failure(StellarError(.notFound, "application x not found"))
        let text =
            #"{"message":"applicationxnotfound","code":5,"notes":[],"exit_code":4}"#
        #expect(JSONNode(failure.json).text(indented: false).filter { $0 != " " } == text)
    }
}
