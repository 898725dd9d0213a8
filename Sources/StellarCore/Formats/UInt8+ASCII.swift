extension UInt8 {
    var isASCIILetterCode: Bool { (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(self | 0x20) }
    var isASCIIDigitCode: Bool { (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(self) }
    var isASCIIHexDigitCode: Bool { isASCIIDigitCode || (UInt8(ascii: "a")...UInt8(ascii: "f")).contains(self | 0x20) }
}
