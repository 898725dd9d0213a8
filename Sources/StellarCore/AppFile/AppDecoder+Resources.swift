/// Decodes amounts of CPU and memory.
extension AppDecoder {
    /// Decodes a number of CPUs such as `0.5`, `"0.5"` or `"500m"`, in thousandths of a CPU.
    mutating func cpu(_ fields: DocumentReader.Fields) -> UInt64? {
        guard let node = fields.node("cpu") else { return nil }
        let path = fields.path("cpu")
        let shown: String
        let millis: UInt64?
        switch node.value {
        case .number(let text):
            shown = String(text.prefix(40))
            millis = ExactDecimal(text)?.integer(times: 1000)
        case .string(let text):
            shown = quoted(text)
            let isMillis = text.hasSuffix("m")
            millis = ExactDecimal(isMillis ? String(text.dropLast()) : text)?.integer(times: isMillis ? 1 : 1000)
        default:
            reader.expected("a number of CPUs such as 0.5 or \"500m\"", node, path)
            return nil
        }
        guard let millis, (Resources.minimumCPUMillis...Resources.maximumCPUMillis).contains(millis) else {
            let message = "invalid CPU count \(shown): use 0.01 to 8192 CPUs in steps of 0.001, such as 0.5 or \"500m\""
            reader.report(path, at: node.offset, message)
            return nil
        }
        return millis
    }

    /// Decodes `oom_score_adj`, from -1000 to 1000. See proc(5).
    mutating func outOfMemoryScore(_ fields: DocumentReader.Fields) -> Int? {
        let name = "oom_score_adj"
        guard let node = fields.node(name) else { return nil }
        if case .number(let text) = node.value, let score = Int(text), (-1000...1000).contains(score) { return score }
        report(name, of: fields, "must be a whole number from -1000 to 1000")
        return nil
    }

    mutating func memory(_ fields: DocumentReader.Fields) -> UInt64? {
        guard let bytes = bytes(fields, "memory") else { return nil }
        guard bytes >= Resources.minimumMemory else {
            let minimum = "\(Resources.minimumMemory >> 20)MiB"
            let message =
                "\(bytes) bytes is too little memory to start a container; use at least \(minimum), or remove the limit"
            report("memory", of: fields, message)
            return nil
        }
        return bytes
    }

    /// Decodes a size in bytes, from a number or a string with a unit.
    mutating func bytes(_ fields: DocumentReader.Fields, _ name: String) -> UInt64? {
        guard let node = fields.node(name) else { return nil }
        let path = fields.path(name)
        switch node.value {
        case .number(let text):
            guard let value = ExactDecimal(text)?.integer() else {
                let message =
                    "invalid size \(text.prefix(40)): use a whole number of bytes, or a size such as \"256MB\""
                reader.report(path, at: node.offset, message)
                return nil
            }
            return value
        case .string(let text):
            do {
                return try HumanSize.parse(text)
            } catch {
                reader.report(path, at: node.offset, error.description)
                return nil
            }
        default:
            reader.expected("a number of bytes or a size such as \"256MB\"", node, path)
            return nil
        }
    }
}
