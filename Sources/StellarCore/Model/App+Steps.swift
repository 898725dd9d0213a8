extension App {
    /// The services whose job or `pre_start` steps differ from those in `old`. A command can hold a whole migration.
    ///
    /// - Parameter comparingImages: whether another image name counts too, besides another command.
    package func servicesWithOtherSteps(than old: App, comparingImages: Bool) -> [Service] {
        func program(of run: Service) -> [String] {
            let command: [String] = run.process.command + run.process.args
            guard comparingImages else { return command }
            // The cluster stores a pushed image under a longer name than the app file has.
            return [ImageReference.shown(run.image), ImageReference(run.image)?.digest ?? ""] + command
        }
        func programs(of service: Service?) -> [[String]] { service?.deployRuns.map(program) ?? [] }
        return services.filter {
            !$0.deployRuns.isEmpty && programs(of: $0) != programs(of: old.service(named: $0.name))
        }
    }
}
