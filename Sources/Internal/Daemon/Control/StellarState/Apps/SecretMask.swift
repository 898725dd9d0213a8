import StellarCore

/// Replaces the values of secrets in a container's output.
///
/// Each line of a value is matched separately, without the white space around it.
package struct SecretMask: Sendable {
    /// Shorter text would match by chance, and is left as it is.
    private static let minimumBytes: Int = 6
    private static let mask: [UInt8] = Array(FieldChange.mask.utf8)

    /// The lines of the values, indexed by their first byte.
    private var lines: [[[UInt8]]] = Array(repeating: [], count: 256)
    package private(set) var isEmpty: Bool = true

    package init(values: [[UInt8]]) {
        // Output that has become a string has lost its invalid UTF-8.
        let forms: Set<[UInt8]> = Set(values + values.map { Array(String(decoding: $0, as: UTF8.self).utf8) })
        for form in forms {
            for part in form.split(whereSeparator: { $0 == UInt8(ascii: "\n") || $0 == UInt8(ascii: "\r") }) {
                guard let first = part.firstIndex(where: { $0 > 0x20 }),
                    let last = part.lastIndex(where: { $0 > 0x20 }),
                    last - first + 1 >= Self.minimumBytes
                else { continue }
                lines[Int(part[first])].append(Array(part[first...last]))
                isEmpty = false
            }
        }
    }

    /// Masks a line, or a part of one.
    ///
    /// - Parameters:
    ///   - lacksStart: Whether earlier text of the line may be missing, so that it can start inside a value.
    ///   - lacksEnd: Whether the line continues.
    /// - Returns: The masked text, and its end if that may be the start of a value. Put `rest` before the next part of the
    ///   line, or pass it to ``masking(rest:)`` if there is none.
    package func masking(
        _ text: [UInt8],
        lacksStart: Bool = false,
        lacksEnd: Bool = false
    ) -> (shown: [UInt8], rest: [UInt8]) {
        guard !isEmpty else { return (text, []) }
        if lacksStart, lacksEnd, lines.joined().contains(where: { $0.firstRange(of: text) != nil }) {
            return ([], text)
        }
        var maskEnd: Int = lacksStart ? lengthOfValueEnd(startingIn: text) : 0
        var shown: [UInt8] = maskEnd > 0 ? Self.mask : []
        for index in text.indices {
            let isMasked: Bool = index < maskEnd
            for line in lines[Int(text[index])] {
                if text[index...].starts(with: line) {
                    maskEnd = max(maskEnd, index + line.count)
                } else if lacksEnd, !isMasked, line.starts(with: text[index...]) {
                    return (shown, Array(text[index...]))
                }
            }
            if isMasked { continue }
            if index < maskEnd { shown += Self.mask } else { shown.append(text[index]) }
        }
        return (shown, [])
    }

    /// Masks the possible start of a value, at which the output was cut off.
    package static func masking(rest: [UInt8]) -> [UInt8] { rest.count < minimumBytes ? rest : mask }

    /// The length of the longest end of a value that `text` starts with; 0 if there is none.
    private func lengthOfValueEnd(startingIn text: [UInt8]) -> Int {
        let lengths: [Int] = lines.joined().compactMap { line in
            (0...(line.count - Self.minimumBytes)).first { text.starts(with: line[$0...]) }.map { line.count - $0 }
        }
        return lengths.max() ?? 0
    }
}

extension StoreBackend {
    /// The mask for all stored values of an app's secrets, including earlier ones and those in the trash.
    package func secretMask(of app: String) -> SecretMask {
        let stored: [[UInt8]] = rows(in: Tables.secretValues, under: app).map { $0.value.bytes }
        let trashed: [[UInt8]] = rows(in: Tables.secretTrash, under: app).map { $0.value.bytes }
        return SecretMask(values: stored + trashed)
    }

    /// Replaces the values of an app's secrets in a container's output, before it becomes part of an error or a status.
    package func maskingSecrets(of app: String, in lines: [String]) -> [String] {
        // `LogRecord.lines` shortens lines to this length, which can cut a value in two.
        let shortenedLength: Int = 400
        let mask: SecretMask = secretMask(of: app)
        return lines.map { line in
            let (shown, rest) = mask.masking(Array(line.utf8), lacksEnd: line.utf8.count >= shortenedLength)
            return String(decoding: shown + SecretMask.masking(rest: rest), as: UTF8.self)
        }
    }
}
