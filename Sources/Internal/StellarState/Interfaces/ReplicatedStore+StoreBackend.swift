import StellarStore

extension ReplicatedStore: StoreBackend {}
