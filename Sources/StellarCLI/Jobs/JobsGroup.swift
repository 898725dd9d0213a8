import ArgumentParser

struct JobsGroup: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "jobs",
        abstract: "List jobs and their runs, run a job, or show a run's output.",
        subcommands: [JobList.self, JobStart.self, JobLogs.self],
        aliases: ["job"]
    )

    static let nameHelp = ArgumentHelp("APP.SERVICE, or APP if it has only one job.", valueName: "name")
}
