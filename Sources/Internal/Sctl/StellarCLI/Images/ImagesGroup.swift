import ArgumentParser

struct ImagesGroup: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "images",
        abstract: "Push, list and remove images, and log in to registries.",
        subcommands: [
            ImagesList.self, ImagesPush.self, ImagesPull.self, ImagesDelete.self, ImagesPrune.self, ImagesLogin.self,
            ImagesLogout.self,
        ],
        aliases: ["image"]
    )
}

/// Validates an image argument.
enum ImageArgument {
    static func required(_ reference: String?) throws -> String {
        guard let reference, !reference.isEmpty else {
            throw ValidationError("you must specify an image, such as docker.io/library/redis:alpine")
        }
        return reference
    }
}
