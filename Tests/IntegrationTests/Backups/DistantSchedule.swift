import FoundationEssentials

/// A daily backup schedule that is next due in about 12 hours. With the default, a test that runs at 03:00 UTC gets an extra backup.
let distantSchedule = "7 \((Int(Date().timeIntervalSince1970) / 3600 + 12) % 24) * * *"
