/// The type of a resource record (RFC 1035, section 3.2.2, and later).
struct DNSType: Hashable, Sendable {
    var rawValue: UInt16

    static let a = DNSType(rawValue: 1)
    static let ns = DNSType(rawValue: 2)
    static let cname = DNSType(rawValue: 5)
    static let soa = DNSType(rawValue: 6)
    static let ptr = DNSType(rawValue: 12)
    static let mx = DNSType(rawValue: 15)
    static let txt = DNSType(rawValue: 16)
    static let aaaa = DNSType(rawValue: 28)
    static let srv = DNSType(rawValue: 33)
    static let opt = DNSType(rawValue: 41)
    static let any = DNSType(rawValue: 255)
    /// The certificate authorities that may issue certificates for a name (RFC 8659).
    static let caa = DNSType(rawValue: 257)

    /// Whether this is a query or meta type (128 to 254), such as a zone transfer (RFC 6895, section 3.1).
    var isInstruction: Bool {
        (128...254).contains(rawValue)
    }
}

/// The outcome of a query (RFC 1035, section 4.1.1; RFC 6891).
struct DNSResponseCode: Hashable, Sendable {
    var rawValue: UInt16

    static let noError = DNSResponseCode(rawValue: 0)
    static let formatError = DNSResponseCode(rawValue: 1)
    static let serverFailure = DNSResponseCode(rawValue: 2)
    static let noSuchName = DNSResponseCode(rawValue: 3)
    static let notImplemented = DNSResponseCode(rawValue: 4)
    static let refused = DNSResponseCode(rawValue: 5)
    /// An extended code. Its upper bits are carried in the OPT record.
    static let badVersion = DNSResponseCode(rawValue: 16)
}

/// The first 12 bytes of every message (RFC 1035, section 4.1.1).
struct DNSHeader: Hashable, Sendable {
    static let byteCount = 12

    var id: UInt16
    /// QR, opcode, AA, TC, RD, RA, Z, AD, CD, RCODE.
    var flags: UInt16
    var questionCount: UInt16
    var answerCount: UInt16
    var authorityCount: UInt16
    var additionalCount: UInt16

    static let response: UInt16 = 0x8000
    static let authoritative: UInt16 = 0x0400
    static let truncated: UInt16 = 0x0200
    static let recursionDesired: UInt16 = 0x0100
    static let recursionAvailable: UInt16 = 0x0080
    /// The DNSSEC flags AD and CD (RFC 4035, section 3.2).
    static let signatureFlags: UInt16 = 0x0030
    static let opcodeMask: UInt16 = 0x7800
    static let codeMask: UInt16 = 0x000f

    init(_ reader: inout DNSReader) throws(DNSFormatError) {
        id = try reader.uint16()
        flags = try reader.uint16()
        questionCount = try reader.uint16()
        answerCount = try reader.uint16()
        authorityCount = try reader.uint16()
        additionalCount = try reader.uint16()
    }

    var isResponse: Bool { flags & Self.response != 0 }
    var isTruncated: Bool { flags & Self.truncated != 0 }
    var opcode: UInt16 { (flags & Self.opcodeMask) >> 11 }
    var code: DNSResponseCode { DNSResponseCode(rawValue: flags & Self.codeMask) }
}

/// The name and type that a query is about (RFC 1035, section 4.1.2).
struct DNSQuestion: Hashable, Sendable {
    static let internet: UInt16 = 1
    static let anyClass: UInt16 = 255

    /// The name in its original case, which the response must preserve.
    var name: DNSName
    var type: DNSType
    var classNumber: UInt16

    init(name: DNSName, type: DNSType, classNumber: UInt16 = Self.internet) {
        self.name = name
        self.type = type
        self.classNumber = classNumber
    }

    init(_ reader: inout DNSReader) throws(DNSFormatError) {
        name = try reader.name()
        type = DNSType(rawValue: try reader.uint16())
        classNumber = try reader.uint16()
    }
}

/// A resource record with unparsed data, which may contain compressed names.
struct DNSResourceRecord: Hashable, Sendable {
    var name: DNSName
    var type: DNSType
    /// The class. For OPT, the sender's maximum UDP payload size (RFC 6891, section 6.1.2).
    var classNumber: UInt16
    /// The TTL. For OPT, the extended response code, version and flags (section 6.1.3).
    var timeToLive: UInt32
    /// The position of the data in the message.
    var data: Range<Int>

    init(_ reader: inout DNSReader) throws(DNSFormatError) {
        name = try reader.name()
        type = DNSType(rawValue: try reader.uint16())
        classNumber = try reader.uint16()
        timeToLive = try reader.uint32()
        let slice = try reader.slice(Int(try reader.uint16()))
        data = slice.startIndex..<slice.endIndex
    }
}

/// A fully parsed DNS message.
struct DNSMessage: Hashable, Sendable {
    var header: DNSHeader
    var questions: [DNSQuestion] = []
    var answers: [DNSResourceRecord] = []
    var authorities: [DNSResourceRecord] = []
    var additionals: [DNSResourceRecord] = []
    let bytes: [UInt8]

    /// Parses a message. Memory use is bounded by the message's size, not by the counts in its header.
    init(_ bytes: [UInt8]) throws(DNSFormatError) {
        self.bytes = bytes
        var reader = DNSReader(bytes)
        header = try DNSHeader(&reader)
        for _ in 0..<header.questionCount { questions.append(try DNSQuestion(&reader)) }
        for _ in 0..<header.answerCount { answers.append(try DNSResourceRecord(&reader)) }
        for _ in 0..<header.authorityCount { authorities.append(try DNSResourceRecord(&reader)) }
        for _ in 0..<header.additionalCount { additionals.append(try DNSResourceRecord(&reader)) }
    }

    /// Returns a record's data with its name (CNAME, PTR, NS, MX, SRV) decompressed, for use in another message.
    func expandedData(of record: DNSResourceRecord) throws(DNSFormatError) -> [UInt8] {
        let prefix: Int
        switch record.type {
        case .cname, .ptr, .ns: prefix = 0
        case .mx: prefix = 2
        case .srv: prefix = 6
        default: return Array(bytes[record.data])
        }
        var reader = DNSReader(bytes, at: record.data.lowerBound)
        let fixed = Array(try reader.slice(min(prefix, record.data.count)))
        let name = try reader.name()
        guard reader.position == record.data.upperBound else { throw .badName }
        return fixed + name.wire
    }
}
