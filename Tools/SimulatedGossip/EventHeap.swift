/// A priority queue of events, ordered by time and then by insertion order so that runs are deterministic.
///
/// This is a hot path, also in debug builds, where integer arrays accessed through pointers are much faster than an
/// array of structs. The heap therefore stores only times and slot numbers, and events never move.
package struct EventHeap<Event> {
    /// The heap as parallel arrays: the event time, and a tiebreaker that packs the insertion number and the slot.
    private var times: [Int] = []
    private var places: [Int] = []
    private var events: [Event?] = []
    private var freeSlots: [Int] = []
    private var number = 0

    /// Allows 16 million pending events, and 500 billion in a run.
    private static var slotBits: Int { 24 }

    package init() {}

    package var nextTime: Int64? { times.first.map(Int64.init) }
    package var count: Int { times.count }

    package mutating func insert(_ event: Event, at time: Int64) {
        let slot: Int
        if let free = freeSlots.popLast() {
            slot = free
            events[free] = event
        } else {
            slot = events.count
            events.append(event)
        }
        times.append(Int(time))
        places.append(number << Self.slotBits | slot)
        number += 1
        withColumns { $0.rise() }
    }

    package mutating func popFirst() -> (time: Int64, event: Event)? {
        guard let time = times.first, let place = places.first else { return nil }
        withColumns { $0.sink() }
        times.removeLast()
        places.removeLast()
        let slot = place & (1 << Self.slotBits - 1)
        guard let event = events[slot] else { return nil }
        events[slot] = nil
        freeSlots.append(slot)
        return (Int64(time), event)
    }

    private mutating func withColumns(_ body: (HeapColumns) -> Void) {
        times.withUnsafeMutableBufferPointer { times in
            places.withUnsafeMutableBufferPointer { places in
                guard let first = times.baseAddress, let second = places.baseAddress else { return }
                body(HeapColumns(times: first, places: second, count: times.count))
            }
        }
    }
}

/// The columns of a heap, each with `count` elements.
private struct HeapColumns {
    var times: UnsafeMutablePointer<Int>
    var places: UnsafeMutablePointer<Int>
    var count: Int

    /// Sifts the last element up.
    func rise() {
        let (time, place) = (times[count - 1], places[count - 1])
        var index = count - 1
        while index > 0 {
            let parent = (index - 1) / 2
            guard time < times[parent] || time == times[parent] && place < places[parent] else { break }
            (times[index], places[index]) = (times[parent], places[parent])
            index = parent
        }
        (times[index], places[index]) = (time, place)
    }

    /// Removes the first element by sifting the last element down from the root.
    func sink() {
        let (time, place) = (times[count - 1], places[count - 1])
        var index = 0
        while true {
            var child = 2 * index + 1
            guard child < count - 1 else { break }
            let other = child + 1
            if other < count - 1,
                times[other] < times[child] || times[other] == times[child] && places[other] < places[child]
            {
                child = other
            }
            guard times[child] < time || times[child] == time && places[child] < place else { break }
            (times[index], places[index]) = (times[child], places[child])
            index = child
        }
        (times[index], places[index]) = (time, place)
    }
}
