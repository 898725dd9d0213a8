/// A borderless text table, laid out like those of the original Stellar.
struct Table {
    /// The default minimum width of every column but the last. Cells are at least `gap` spaces apart.
    private static let customaryWidth = 20
    private static let gap = 3

    private let minimumWidth: Int
    private var rows: [[String]]

    init(_ header: String...) {
        self.init(header)
    }

    init(_ header: [String], minimumWidth: Int = customaryWidth) {
        rows = [header.map(\.singleLine)]
        self.minimumWidth = minimumWidth
    }

    mutating func add(_ cells: String...) {
        add(cells)
    }

    /// Adds a row, which must have as many cells as the header.
    mutating func add(_ cells: [String]) {
        // Rendering changes the width of a cell.
        rows.append(cells.map { Console.current.remedies.render($0).singleLine })
    }

    /// The formatted table. Every row ends with a newline.
    var text: String {
        let columns = rows[0].indices
        let widths = columns.map { column in
            max(minimumWidth, rows.reduce(0) { max($0, $1[column].displayWidth) } + Self.gap)
        }
        var out = ""
        for row in rows {
            for (cell, width) in zip(row.dropLast(), widths) {
                out += cell
                out += String(repeating: " ", count: width - cell.displayWidth)
            }
            out += row.last ?? ""
            out += "\n"
        }
        return out
    }
}
