import ArgumentParser

struct JobsGroup: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "jobs",
        abstract: "List and run jobs, and show their logs.",
        subcommands: [JobList.self, JobStart.self, JobLogs.self],
        aliases: ["job"]
    )

    static let nameHelp = ArgumentHelp("The job: APP.SERVICE, or APP if it has only one job.", valueName: "name")
}
