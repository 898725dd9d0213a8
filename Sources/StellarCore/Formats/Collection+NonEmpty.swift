extension Collection {
    /// nil if the collection is empty, which is how protobuf encodes a field that is not set.
    package var nonEmpty: Self? { isEmpty ? nil : self }
}
