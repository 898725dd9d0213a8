package import StellarCore

/// The way of an app from one form to another: its replicas change in turns, and some still have a former form.
package struct Rollout: Sendable, Hashable {
    package enum State: String, Sendable, Hashable {
        case running
        /// Nothing changes until a person says so.
        case paused
    }

    /// An app as it was, with the replicas that are still so.
    package struct Form: Sendable, Hashable {
        package var app: App
        /// As in ``DesiredApp/images``.
        package var images: [String: String]
        package var slots: Set<ContainerID> = []

        package init(app: App, images: [String: String], slots: Set<ContainerID> = []) {
            self.app = app
            self.images = images
            self.slots = slots
        }
    }

    /// The first is the form to go back to, also when no replica has it any more.
    package var former: [Form]
    package var state = State.running
    /// Why it is paused.
    package var reason = ""

    package init(former: [Form], state: State = State.running, reason: String = "") {
        self.former = former
        self.state = state
        self.reason = reason
    }

    /// The replicas that still have a former form.
    package var slots: Set<ContainerID> { former.reduce(into: []) { $0.formUnion($1.slots) } }

    /// The services of the replicas that still have a former form.
    package var services: [ContainerID: Service] {
        var services: [ContainerID: Service] = [:]
        for form in former where !form.slots.isEmpty {
            let pinned = form.app.pinned(to: form.images)
            for slot in form.slots { services[slot] = pinned.service(named: slot.service) }
        }
        return services
    }

    package mutating func set(_ state: State, because reason: String) { (self.state, self.reason) = (state, reason) }

    /// Whether replicas of a service still have a former form.
    package func isChanging(_ service: String) -> Bool {
        former.contains { $0.slots.contains { $0.service == service } }
    }

    /// These replicas have the new form from now on, or are gone.
    package mutating func release(_ slots: some Sequence<ContainerID>) {
        for index in former.indices { former[index].slots.subtract(slots) }
    }
}

extension App {
    package mutating func setReplicas(of service: String, to replicas: Int) {
        for index in services.indices where services[index].name == service { services[index].replicas = replicas }
    }

    /// The app with digests in the names of its images.
    ///
    /// - Parameter images: As in ``DesiredApp/images``.
    package func pinned(to images: [String: String]) -> App {
        var app = self
        for index in app.services.indices {
            let name = app.services[index].image
            guard let digest = images[name], let image = ImageReference(name) else { continue }
            app.services[index].image = image.pinned(to: digest).description
        }
        return app
    }
}
