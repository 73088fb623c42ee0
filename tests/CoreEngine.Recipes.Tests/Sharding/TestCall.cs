using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Tests.Sharding;

internal enum CallFault
{
    None,

    /// <summary>The caller gets Unknown, and the request is never delivered.</summary>
    DropRequest,

    /// <summary>The request is delivered, and the caller gets Unknown.</summary>
    DropReply,

    /// <summary>The request is delivered, and again up to two seconds later.</summary>
    Duplicate,

    /// <summary>The caller gets Unknown, and the request is delivered up to two seconds later.</summary>
    Delay,

    /// <summary>The caller gets Unknown, and the request awaits <see cref="TestCluster.DeliverHeldAsync"/>.</summary>
    Hold,
}

internal sealed record TestCall(TestProcess From, uint To, GroupCall Call)
{
    /// <summary>The request's operation, if it goes to a data group.</summary>
    internal DataOperation Operation => Call.Request.Length > 1 ? (DataOperation)Call.Request.Span[1] : 0;

    /// <summary>The storage command or query, if it goes to a data group and is one.</summary>
    internal StoreRequest? Storage =>
        Operation == DataOperation.Storage ? StoreRequest.Decode(Call.Request.Span[2..]) : null;
}
