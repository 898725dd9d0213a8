import StellarCore

/// Renders a ``Timeline`` as SVG, with a row for each replica on each node, a colour for each image, and a vertical
/// line for each step of the script.
struct TimelinePicture {
    /// A palette that colour-blind readers can tell apart (Okabe and Ito 2002).
    private static let colours = ["#0072b2", "#e69f00", "#009e73", "#cc79a7", "#56b4e9", "#d55e00"]
    /// Layout dimensions, in pixels.
    private static let (left, width, right, rowHeight) = (260, 720, 40, 18)
    private static let ticks = 6

    private let timeline: Timeline
    private let images: [String]
    private var elements: [String] = []
    /// The baseline of the next row.
    private var y = Self.rowHeight

    init(_ timeline: Timeline) {
        self.timeline = timeline
        images = Set(timeline.runs.keys.map(\.image)).sorted()
        let steps = timeline.events.filter { $0.node == nil }
        y += steps.count * Self.rowHeight
        for node in timeline.nodes { draw(node) }
        for (number, step) in steps.enumerated() { draw(step, at: (number + 1) * Self.rowHeight) }
        for tick in 0...Self.ticks {
            let time = timeline.duration * tick / Self.ticks
            text(Timeline.seconds(time), x(time), y, anchor: "middle")
        }
        for image in images {
            y += Self.rowHeight
            bar(image, from: Self.left, to: Self.left + 24)
            text(image, Self.left + 32, y)
        }
    }

    var svg: String {
        let size = #"width="\#(Self.left + Self.width + Self.right)" height="\#(y + Self.rowHeight)""#
        let start = #"<svg xmlns="http://www.w3.org/2000/svg" \#(size) font-family="sans-serif" font-size="12">"#
        return ([start, #"<rect \#(size) fill="white"/>"#] + elements + ["</svg>\n"]).joined(separator: "\n")
    }

    private func x(_ time: Duration) -> Int { Self.left + Int(time / timeline.duration * Double(Self.width)) }

    private mutating func draw(_ node: String) {
        elements.append(#"<path d="M8 \#(y - 14)H\#(Self.left + Self.width)" stroke="lightgray"/>"#)
        text(node, 8, y)
        let replicas = Dictionary(grouping: timeline.runs.filter { $0.key.node == node }, by: \.key.id)
        for (id, runs) in replicas.sorted(by: { $0.key < $1.key }) {
            text("\(id)", Self.left - 8, y, anchor: "end")
            for (process, spans) in runs.sorted(by: { $0.key.image < $1.key.image }) {
                for span in spans { bar(process.image, from: x(span.lowerBound), to: x(span.upperBound)) }
            }
            y += Self.rowHeight
        }
        if replicas.isEmpty { y += Self.rowHeight }
    }

    private mutating func draw(_ step: Timeline.Event, at baseline: Int) {
        let (x, isLate) = (x(step.time), step.time * 2 > timeline.duration)
        elements.append(#"<path d="M\#(x) \#(baseline - 10)V\#(y - 14)" stroke="black" stroke-dasharray="3"/>"#)
        text(step.text, isLate ? x - 4 : x + 4, baseline, anchor: isLate ? "end" : "start")
    }

    private mutating func bar(_ image: String, from start: Int, to end: Int) {
        let colour = Self.colours[(images.firstIndex(of: image) ?? 0) % Self.colours.count]
        elements.append(
            #"<rect x="\#(start)" y="\#(y - 11)" width="\#(max(end - start, 1))" height="12" fill="\#(colour)"/>"#
        )
    }

    private mutating func text(_ text: String, _ x: Int, _ y: Int, anchor: String = "start") {
        let escaped = text.replacing("&", with: "&amp;").replacing("<", with: "&lt;")
        elements.append(#"<text x="\#(x)" y="\#(y)" text-anchor="\#(anchor)">\#(escaped)</text>"#)
    }
}
