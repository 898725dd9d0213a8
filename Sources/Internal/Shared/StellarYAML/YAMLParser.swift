import CStellarYAML
import StellarCore

/// Wraps libyaml's event parser, and converts its positions to byte offsets. Its input is the text of a `TextFile`.
final class YAMLParser {
    struct Event {
        enum Kind {
            case documentStart
            case scalar(String, isPlain: Bool)
            case alias(String)
            case sequenceStart
            case mappingStart
            /// The end of a sequence, a mapping, a document or the input.
            case end
        }

        var kind: Kind
        var offset: Int
        var anchor: String?
        var tag: String?
    }

    private let parser = UnsafeMutablePointer<yaml_parser_t>.allocate(capacity: 1)
    private let input: UnsafeMutableBufferPointer<UInt8>
    /// The last position that was converted. libyaml counts Unicode scalars.
    private var cursor: (scalar: Int, byte: Int) = (0, 0)
    /// The number that is added to the offsets of events and errors.
    private let firstOffset: Int

    init(bytes: [UInt8], firstOffset: Int) {
        self.firstOffset = firstOffset
        input = .allocate(capacity: bytes.count)
        _ = input.initialize(from: bytes)
        let isReady = yaml_parser_initialize(parser) == 1
        precondition(isReady, "out of memory")
        yaml_parser_set_encoding(parser, YAML_UTF8_ENCODING)
        yaml_parser_set_input_string(parser, input.baseAddress, bytes.count)
    }

    deinit {
        yaml_parser_delete(parser)
        parser.deallocate()
        input.deallocate()
    }

    func next() throws(JSONSyntaxError) -> Event {
        var raw = yaml_event_t()
        guard yaml_parser_parse(parser, &raw) == 1 else { throw syntaxError() }
        defer { yaml_event_delete(&raw) }
        var event = Event(kind: .end, offset: firstOffset + offset(of: raw.start_mark))
        switch raw.type {
        case YAML_STREAM_START_EVENT:
            return try next()
        case YAML_DOCUMENT_START_EVENT:
            event.kind = .documentStart
        case YAML_ALIAS_EVENT:
            event.kind = .alias(String(cString: raw.data.alias.anchor))
        case YAML_SCALAR_EVENT:
            let scalar = raw.data.scalar
            let text = String(decoding: UnsafeBufferPointer(start: scalar.value, count: scalar.length), as: UTF8.self)
            event.kind = .scalar(text, isPlain: scalar.style == YAML_PLAIN_SCALAR_STYLE)
            event.anchor = scalar.anchor.map { String(cString: $0) }
            event.tag = scalar.tag.map { String(cString: $0) }
        case YAML_SEQUENCE_START_EVENT:
            event.kind = .sequenceStart
            event.anchor = raw.data.sequence_start.anchor.map { String(cString: $0) }
            event.tag = raw.data.sequence_start.tag.map { String(cString: $0) }
        case YAML_MAPPING_START_EVENT:
            event.kind = .mappingStart
            event.anchor = raw.data.mapping_start.anchor.map { String(cString: $0) }
            event.tag = raw.data.mapping_start.tag.map { String(cString: $0) }
        default:
            break
        }
        return event
    }

    private func syntaxError() -> JSONSyntaxError {
        let state = parser.pointee
        var message = "invalid YAML: " + (state.problem.map { String(cString: $0) } ?? "out of memory")
        guard state.error != YAML_READER_ERROR else {
            return JSONSyntaxError(
                message: message,
                offset: firstOffset + min(state.problem_offset, input.count)
            )
        }
        let position = offset(of: state.problem_mark)
        if position < input.count, input[position] == UInt8(ascii: "\t") {
            message = "invalid YAML: indent with spaces, not tabs"
        } else if state.context.map({ String(cString: $0).hasSuffix("an alias") }) == true {
            message = "invalid YAML: put a value that starts with * in quotes"
        } else if let context = state.context {
            message += " \(String(cString: context)) that starts on line \(state.context_mark.line + 1)"
        }
        return JSONSyntaxError(message: message, offset: firstOffset + position)
    }

    private func offset(of mark: yaml_mark_t) -> Int {
        func isContinuation(_ index: Int) -> Bool {
            index > 0 && index < input.count && input[index] & 0xC0 == 0x80
        }
        while cursor.scalar < mark.index, cursor.byte < input.count {
            repeat { cursor.byte += 1 } while isContinuation(cursor.byte)
            cursor.scalar += 1
        }
        while cursor.scalar > mark.index, cursor.byte > 0 {
            repeat { cursor.byte -= 1 } while isContinuation(cursor.byte)
            cursor.scalar -= 1
        }
        return cursor.byte
    }
}
