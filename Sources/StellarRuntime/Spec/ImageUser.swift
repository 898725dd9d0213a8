package import StellarCore

/// The numeric user and group IDs of a process, resolved from the image's files (passwd(5), group(5)).
package struct ImageUser: Hashable, Sendable {
    package var uid: UInt32
    package var gid: UInt32
    /// Supplementary groups; they include the primary one, so that its files stay readable (CVE-2022-36109).
    package var additionalGids: [UInt32]

    /// NGROUPS_MAX (setgroups(2)). Further groups are left out, as by initgroups(3).
    private static let maximumGroups = 65_536

    package init(uid: UInt32, gid: UInt32, additionalGids: [UInt32]? = nil) {
        self.uid = uid
        self.gid = gid
        self.additionalGids = additionalGids ?? [gid]
    }

    /// The user by name or number: the service's, or the image's if the service has none; nil for root.
    private static func wanted(_ process: Service.Process, _ image: String) -> (user: String, field: String)? {
        if let user = process.user { return (user, "process.user") }
        return process.uid == nil && process.gid == nil && !image.isEmpty ? (image, "USER of the image") : nil
    }

    /// Whether ``resolve(_:image:passwd:group:)`` needs the image's files for this process.
    package static func needsFiles(_ process: Service.Process, image: String = "") -> Bool {
        wanted(process, image) != nil
    }

    /// Resolves the user of a process.
    ///
    /// `uid` and `gid` are taken as they are, 0 where one is absent. `user` is `USER[:GROUP]`, each a name or a number: a
    /// name must be in the image's files. A user without a group gets the group of its passwd line (0 for a numeric user
    /// without a line) and the groups that list the user as a member. A process without any of them has the image's user.
    ///
    /// - Parameters:
    ///   - image: the image's user, in the form of `user`; empty for root.
    ///   - passwd: the contents of the image's /etc/passwd; nil if it has none.
    ///   - group: the contents of the image's /etc/group; nil if it has none.
    /// - Throws: `StellarError` naming the missing user or group.
    package static func resolve(
        _ process: Service.Process,
        image: String = "",
        passwd: [UInt8]? = nil,
        group: [UInt8]? = nil
    ) throws(StellarError) -> ImageUser {
        guard let (wanted, field) = wanted(process, image) else {
            return ImageUser(uid: process.uid ?? 0, gid: process.gid ?? 0)
        }
        let parts = wanted.split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false)
        let entry = users(passwd).first { entry in
            entry.name == parts[0] || (UInt32(parts[0]) != nil && entry.uid == UInt32(parts[0]))
        }
        guard let uid = entry?.uid ?? UInt32(parts[0]) else {
            throw StellarError(
                .failedPrecondition,
                "\(field): there is no user \"\(parts[0])\" in the image's /etc/passwd; "
                    + "use an existing name or a numeric ID"
            )
        }
        let groups = groups(group)
        if parts.count == 2 {
            guard let gid = groups.first(where: { $0.name == parts[1] })?.gid ?? UInt32(parts[1]) else {
                throw StellarError(
                    .failedPrecondition,
                    "\(field): there is no group \"\(parts[1])\" in the image's /etc/group; "
                        + "use an existing name or a numeric ID"
                )
            }
            return ImageUser(uid: uid, gid: gid)
        }
        let gid = entry?.gid ?? 0
        let memberships = groups.lazy.filter { group in entry.map { group.lists($0.name) } ?? false }
        let others = Set(memberships.prefix(maximumGroups - 1).map(\.gid)).subtracting([gid])
        return ImageUser(uid: uid, gid: gid, additionalGids: [gid] + others.sorted())
    }

    /// Adds the groups of a service's `group_add`.
    ///
    /// - Parameter file: the contents of the image's /etc/group; nil if it has none.
    /// - Throws: `StellarError` for a name that is not in the file.
    package func adding(groups names: [String], file: [UInt8]? = nil) throws(StellarError) -> ImageUser {
        var user = self
        for name in names {
            guard let gid = UInt32(name) ?? Self.groups(file).first(where: { $0.name == name })?.gid else {
                throw StellarError(
                    .failedPrecondition,
                    "group_add: there is no group \"\(name)\" in the image's /etc/group; "
                        + "use an existing name or a numeric ID"
                )
            }
            if !user.additionalGids.contains(gid) { user.additionalGids.append(gid) }
        }
        return user
    }

    private struct UserEntry {
        var name: String
        var uid: UInt32
        var gid: UInt32
    }

    private struct GroupEntry {
        var name: String
        var gid: UInt32
        /// Names, separated by commas.
        var members: ArraySlice<UInt8>

        func lists(_ user: String) -> Bool {
            members.lazySplit(at: ",").contains { $0.elementsEqual(user.utf8) }
        }
    }

    /// Skips malformed lines, as the C library does.
    private static func users(_ bytes: [UInt8]?) -> some Sequence<UserEntry> {
        records(bytes).lazy.compactMap { fields in
            guard fields.count >= 4, let uid = UInt32(fields[2].text), let gid = UInt32(fields[3].text) else {
                return nil
            }
            return UserEntry(name: fields[0].text, uid: uid, gid: gid)
        }
    }

    private static func groups(_ bytes: [UInt8]?) -> some Sequence<GroupEntry> {
        records(bytes).lazy.compactMap { fields in
            guard fields.count >= 3, let gid = UInt32(fields[2].text) else { return nil }
            return GroupEntry(name: fields[0].text, gid: gid, members: fields.count > 3 ? fields[3] : [])
        }
    }

    /// The first four fields of each line that has a name. The container controls the file, so only one line is kept at a time.
    private static func records(_ bytes: [UInt8]?) -> some Sequence<[ArraySlice<UInt8>]> {
        (bytes ?? [])[...].lazySplit(at: "\n").lazy.filter { !$0.isEmpty && $0.first != UInt8(ascii: ":") }.map {
            line in
            Array(line.dropLast(line.last == UInt8(ascii: "\r") ? 1 : 0).lazySplit(at: ":").prefix(4))
        }
    }
}

extension ArraySlice<UInt8> {
    fileprivate var text: String { String(decoding: self, as: UTF8.self) }

    fileprivate func lazySplit(at separator: Unicode.Scalar) -> some Sequence<Self> {
        sequence(state: startIndex) { start in
            guard start <= endIndex else { return nil }
            let end = self[start...].firstIndex(of: UInt8(ascii: separator)) ?? endIndex
            defer { start = end + 1 }
            return self[start..<end]
        }
    }
}
