import StellarAPI
import StellarCompose
import StellarCore
import StellarPlatform

/// The images that a deploy builds on this machine.
struct ServiceBuilds {
    struct Build {
        var service: String
        /// The name under which the cluster stores the image.
        var image: String
        /// The build settings. The context is an absolute path or a URL.
        var settings: ImageBuild
    }

    private(set) var builds: [Build] = []
    private(set) var notes: [String] = []

    /// Takes the `build` fields out of an app, and makes its services use the images that will be pushed.
    ///
    /// - Parameters:
    ///   - directory: the absolute path of the project directory.
    ///   - isEnabled: if false, there are no builds, and a service that names an image uses it like any other service.
    init(resolving app: inout App, in directory: String, isEnabled: Bool) throws {
        for (index, service) in app.services.enumerated() {
            guard var settings = service.build else { continue }
            let name = "\(app.name).\(service.name)"
            guard let image = ImageReference(service.image)?.pushed(for: app.name)?.description else {
                throw Failure("\(name): the name of its image is too long; shorten it", status: .badAppFile)
            }
            app.services[index].build = nil
            if isEnabled || ImageReference(service.image)?.isPushed == true { app.services[index].image = image }
            guard isEnabled else { continue }
            if !LexicalPath.isRemote(settings.context) {
                let path = LexicalPath.absolute(settings.context, in: directory)
                guard let real = path.realPath else {
                    throw Failure("\(name): its build context \(settings.context) does not exist", status: .badAppFile)
                }
                if !real.isPath(atOrBelow: directory.realPath ?? directory) {
                    notes.append("building \(name) from \(real), which is outside the project directory")
                }
                settings.context = real
            }
            if let other = builds.first(where: { $0.image == image }) {
                guard other.settings == settings else {
                    let advice = "give the images different names"
                    throw Failure(
                        "\(name): \(other.service) builds the same image with other settings; \(advice)",
                        status: .badAppFile
                    )
                }
            } else {
                builds.append(Build(service: name, image: image, settings: settings))
            }
        }
    }
}

extension Verb {
    /// Builds an app's images for the nodes' most common platform, and pushes them.
    func buildAndPush(_ builds: [ServiceBuilds.Build], app: String, progress: ProgressReporter.Mode) async throws {
        guard !builds.isEmpty else { return }
        let tool = try ImageTool.forBuilding()
        let platform = try await withClient { try await $0.images.platforms().platforms.first } ?? ""
        for build in builds {
            console.note("Building \(build.image) for \(platform)".singleLine)
            try tool.build(build.settings, as: build.image, platform: platform)
        }
        for build in builds {
            console.note(
                try await push(try tool.export(build.image), as: build.image, app: app, progress: progress).summary
            )
        }
    }
}
