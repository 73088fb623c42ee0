namespace CoreEngine.IO.Fabric;

/// <summary>The state of the fabric link to one peer.</summary>
internal enum FabricState : byte
{
    /// <summary>The control link is down.</summary>
    Down = 0,

    /// <summary>The peers are exchanging the addresses of their RDMA receive buffers, and test writes.</summary>
    Greeting,

    /// <summary>A write has arrived in each direction.</summary>
    Up,

    /// <summary>The session has failed, and the control link is being closed.</summary>
    Broken,
}
