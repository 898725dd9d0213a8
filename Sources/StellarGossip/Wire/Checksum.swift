import CStellarZlib

/// CRC-32 as in Ethernet and gzip (ISO 3309).
enum Checksum {
    static func crc32(_ bytes: some Collection<UInt8>) -> UInt32 {
        bytes.withContiguousStorageIfAvailable { UInt32(crc32_z(0, $0.baseAddress, $0.count)) } ?? crc32([UInt8](bytes))
    }
}
