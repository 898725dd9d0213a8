import ArgumentParser

struct ImagesGroup: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "images",
        abstract: "Images of the contacted node.",
        subcommands: [ImagesList.self, ImagesPull.self, ImagesDelete.self],
        aliases: ["image"]
    )
}

/// Validates an image argument.
enum ImageReference {
    static func required(_ reference: String?) throws -> String {
        guard let reference, !reference.isEmpty else {
            throw ValidationError("you must specify an image, such as docker.io/library/redis:alpine")
        }
        return reference
    }
}
