/// What starts a job or one of its runs.
public enum JobTrigger: String, Sendable, Hashable, Codable {
    /// A deploy of its app.
    case deploy
    /// Its schedule.
    case schedule
    /// A user, as with `sctl jobs run`.
    case manual
    /// It is a `pre_start` step of a service.
    case preStart = "pre_start"
}
