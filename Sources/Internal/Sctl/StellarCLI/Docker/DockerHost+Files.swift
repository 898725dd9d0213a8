import StellarCompose
import StellarCore

extension DockerHost {
    /// Selects the compose files that Docker started a project from, unless the user has chosen some.
    func keepFiles(of draft: AppDocument, in options: inout ComposeProject.Options) throws {
        guard options.files.isEmpty, options.environment == nil, let name = draft.composeName,
            let newest = try containers(given: volumes()).last(where: {
                $0[compose: "project"] == name && $0[compose: "oneoff"] != "True"
            })
        else { return }
        let directory = newest[compose: "project.working_dir"]
        let paths = newest[compose: "project.config_files"].split(separator: ",").map {
            LexicalPath.absolute(String($0), in: directory)
        }
        // Other paths mean nothing on this machine. The comparison with the containers shows what they changed.
        guard paths.allSatisfy({ $0.isPath(below: directory) && ($0.hasSuffix(".yaml") || $0.hasSuffix(".yml")) })
        else { return }
        let files = paths.map {
            LexicalPath.absolute(
                $0.pathParts.dropFirst(directory.pathParts.count).joined(separator: "/"),
                in: draft.directory
            )
        }
        // A link must not lead out of the project, because these files are read without a question.
        guard let project = draft.directory.realPath, files.allSatisfy({ $0.realPath?.isPath(below: project) != false })
        else { return }
        options.files = files
    }
}
