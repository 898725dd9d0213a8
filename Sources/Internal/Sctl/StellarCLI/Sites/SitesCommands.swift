import ArgumentParser
import StellarAPI
import StellarClient
import StellarCore

extension Deploy {
    /// - Parameter names: The sites, or none for all.
    func deploy(toSites names: [String], with client: ClusterClient) async throws {
        guard fromDocker == nil else { throw ValidationError("--from-docker moves one app; leave out the sites") }
        let display = UploadProgress(console: console, mode: progress.progress, isBrief: !verbose)
        let files = try input.options(enabling: up.services, console: console)
        let prepared = try await client.prepareSites(
            names,
            files: files,
            options: deployOptions,
            progress: display.show
        )
        guard !dry.dryRun else {
            for warning in prepared.questions.flatMap(\.details) { console.warn(warning) }
            return show(prepared.plans)
        }
        let sites = SiteMessages.list(prepared.plans.map(\.site.name))
        console.note("Deploying \(prepared.project) to \(sites) on \(try globals.endpoint().clusterName)".singleLine)
        let deployment = try await display.during {
            var deployment = prepared
            try await deployment.upload(progress: display.show)
            return deployment
        }
        let result = try await SitesProgress(globals, isVerbose: verbose).run(deployment.run)
        var notes = ["To go on, fix the problem and repeat the deploy."]
        if result.outcome == .failed, let apps = try? await client.sites(of: prepared.project) {
            // A site that had this deploy before must not go back because a new site or a new secret has failed.
            let changed = Set(deployment.plans.filter { !$0.plan.isEmpty }.map(\.site.name))
            let running = apps.filter { $0.site?.deploy == result.deploy }
            let updated = running.filter { $0.version ?? 0 > 1 }.compactMap(\.site?.name).filter(changed.contains)
            let selection = updated.count == running.count ? [] : updated
            let remedy = Remedy(undoing: result.deploy, of: prepared.project, at: selection)
            if !updated.isEmpty { notes.append("To undo it at \(SiteMessages.list(updated)): \(remedy)") }
        }
        try result.check("deploy", notesAfterFailure: notes)
    }
}

extension ApplicationsRollback {
    /// - Parameter names: The sites, or none for all.
    func rollBack(sites names: [String], with client: ClusterClient) async throws {
        let project = try project.withoutSite().name
        let sites = try await client.select(names, of: project).compactMap(\.site)
        guard !withData, version == nil else {
            throw Failure(
                "a rollback of sites takes only a deploy's ID. For one site's data or versions, name its app, as in: "
                    + "\(Remedy("rollback", sites[0].app, withData ? "--with-data" : "VERSION"))"
            )
        }
        guard let deploy = name, Site.isDeployID(deploy) else {
            let running = Dictionary(grouping: sites, by: \.deploy)
            throw Failure(
                "name the deploy to undo",
                notes: running.keys.compactMap(\.self).sorted(by: >).map { deploy in
                    let sites = SiteMessages.list(running[deploy]?.map(\.name) ?? [])
                    return "At \(sites): \(Remedy(undoing: deploy, of: project, at: names))"
                }
            )
        }
        let plans = await client.plan(rollingBackDeploy: deploy, at: sites, showingValues: values.showValues)
        var risks = SiteMessages(siteCount: plans.count)
        for (site, plan) in plans { if let risk = plan.migrationRisk { risks.add(risk, of: site.name, app: site.app) } }
        for line in risks.lines { console.warn(line) }
        guard !dry.dryRun else { return show(plans) }
        if !risks.lines.isEmpty, !yes { try confirmMigratedData() }
        if !sites.contains(where: { $0.deploy == deploy }) {
            let all = try await client.apps().knownItems.compactMap(\.site)
            if let other = all.first(where: { $0.deploy == deploy && $0.project != project })?.project {
                let remedy = Remedy(undoing: deploy, of: other, at: names)
                throw Failure("\(deploy) is a deploy of \(other). To undo it there: \(remedy)", status: .notFound)
            }
            console.warn("no selected site has the deploy \(deploy)")
        }
        let result = try await SitesProgress(globals, isVerbose: false).run {
            try await client.rollBack(
                deploy: deploy,
                of: project,
                sites: names,
                allowingMigratedData: yes || !risks.lines.isEmpty,
                progress: $0
            )
        }
        try result.check("rollback")
    }
}

extension Remedy {
    /// - Parameter sites: none for all.
    fileprivate init(undoing deploy: String, of project: String, at sites: [String]) {
        let selection = sites.isEmpty ? ["--sites"] : ["--site", sites.joined(separator: ",")]
        self.init(arguments: ["rollback"] + selection + ["-p", project, deploy])
    }
}
