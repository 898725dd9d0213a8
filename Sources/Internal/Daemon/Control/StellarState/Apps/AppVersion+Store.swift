package import StellarPlanning
package import StellarStore

extension AppVersion.Write {
    package init(_ entry: StoreEntry) { self.init(stamp: entry.stamp, origin: entry.origin) }
}
