extension Endpoint.HTTP.ForwardAuth: FieldOwner {
    static let blank: Self = Self(service: "", port: 0, path: "")

    static let table: ObjectTable<Self> = ObjectTable("a login gate", rows: rows)

    private static let rows: [Field<Self>] = [
        Field(
            "service",
            \.service,
            summary: "The service that checks logins. It must be in the same app.",
            format: .text(AppSchema.name) { $0.requiredName($1.fields, $1.name, of: "the login service") }.required,
            role: .deploy,
            visibility: .secret
        ),
        Field(
            "port",
            \.port,
            summary: "The port on which that service accepts plain HTTP.",
            format: .port,
            role: .deploy,
            visibility: .secret
        ),
        Field(
            "path",
            \.path,
            summary: "The path to request, such as `/verify`. It can have a query.",
            format: .text { $0.gatePath($1.fields) }.required,
            role: .deploy,
            visibility: .secret
        ),
        Field(
            "copy_headers",
            \.copiedHeaders,
            summary: """
                Up to \(AppDecoder.maximumCopiedHeaders) headers, such as `Remote-User`, to copy from the service's \
                response to the approved request. The visitor's own values are removed.
                """,
            format: .strings { $0.copiedHeaders($1.fields) },
            role: .deploy,
            visibility: .secret
        ),
    ]
}
