import StellarCore
import StellarPlanning

@testable import StellarBackup

extension RestorePlan {
    init(for name: String, attempt: UInt64, input: PlacementInput) {
        self.init(for: name, attempt: attempt, input: input, policy: PrivilegePolicy())
    }
}
