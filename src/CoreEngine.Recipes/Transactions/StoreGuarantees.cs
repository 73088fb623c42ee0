using CoreEngine.Model.Guarantees;

namespace CoreEngine.Recipes.Transactions;

/// <summary>The labels of a store's results. They hold for a client that may change replicas between its calls.
/// </summary>
internal static class StoreGuarantees
{
    /// <summary>A serializable commit that was waited out, or a snapshot that follows such commits.</summary>
    internal static Guarantee External { get; } =
        Of(Scope.Global, Order.StrictSerializable, Visibility.Serializable, Recency.Fresh(FreshAssumptions.ClockError));

    /// <summary>Its reads were current when it committed, but timestamps of different groups ignore real time.
    /// </summary>
    internal static Guarantee Validated { get; } =
        Of(Scope.Transaction, Order.Total, Visibility.Serializable, Recency.Fresh(FreshAssumptions.None));

    /// <summary>Reads at one timestamp, which may precede a commit that another replica has acknowledged.</summary>
    internal static Guarantee AtTimestamp(Scope scope, Visibility visibility) =>
        Of(scope, Order.None, visibility, Recency.Eventual);

    /// <summary>Narrows a group's label to one key, because the next key may be in another group.</summary>
    internal static Guarantee OfKey(in Guarantee read) => Of(Scope.Object, read.Order, read.Visibility, read.Recency);

    private static Guarantee Of(Scope scope, Order order, Visibility visibility, Recency recency) =>
        new(scope, order, visibility, recency, default, default);
}
