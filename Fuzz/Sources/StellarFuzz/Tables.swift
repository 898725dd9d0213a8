@testable import StellarState
@testable import StellarStore

/// Fuzzes table rows. The input is one `KEY VALUE` record, which is decoded as a row of several tables. A decoded row
/// must be readable after it is written back.
@Sendable func fuzzTables(_ input: [UInt8]) {
    let parts = input.split(separator: UInt8(ascii: " "), maxSplits: 1)
    let keyText = String(decoding: parts.first ?? [], as: UTF8.self)
    let value = parts.dropFirst().first.map(Array.init)

    func check<Key, Value>(_ table: Table<Key, Value>) {
        let key = StoreKey(table.layout.bucket, table.layout.prefix + keyText)
        guard let row = table.row(StoreEntry(key, value, stamp: .zero, origin: "a")) else { return }
        let change = table.put(row.value, at: row.key)
        let again = table.row(StoreEntry(change.key, change.value, stamp: .zero, origin: "a"))
        require(again != nil, "a row that was written can be read")
    }
    check(Tables.replicas)
    check(Tables.jobRuns)
    check(Tables.removals)
    check(Tables.nodeLabels)
    check(Tables.nodeGroups)
    check(Tables.volumes)
    check(Tables.nodeNetwork)
    check(Tables.nodeAddresses)
    check(Tables.nodeTunnels)
    check(Tables.subnets)
    check(Tables.dnsRecords)
    check(Tables.credentials)
    check(Tables.bearerTokens)
    check(Tables.sentAlerts)
    check(Tables.retirements)
    if let mark = DiskMark(keyText) { require(DiskMark("\(mark)") == mark, "a mark that was written can be read") }
    if let record = Retirement(tag: keyText) {
        require(Retirement(tag: record.tag) == record, "a retirement that was written can be read")
        _ = record.summary(for: "a")
    }
}
