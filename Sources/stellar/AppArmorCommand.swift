import ArgumentParser
import StellarDaemon

/// `stellar load-apparmor`. The systemd unit runs it first, so that the daemon does not need CAP_MAC_ADMIN.
struct AppArmorCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "load-apparmor",
        abstract: "Load or update the AppArmor profile for containers, if the kernel supports AppArmor.",
        shouldDisplay: false
    )

    func run() async throws { try await Daemon.loadAppArmorProfile() }
}
