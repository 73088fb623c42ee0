using System;
using NativeMethods = CoreEngine.IO.Ring.NativeMethods;

namespace CoreEngine.IO.Fabric;

/// <summary>What one link has on an endpoint. One thread at a time.</summary>
internal sealed class FabricChannel(FabricEndpoint endpoint, FabricOptions options, int link) : IDisposable
{
    internal FabricEndpoint Endpoint => endpoint;

    internal FabricInboxes Inboxes { get; } = new(endpoint);

    internal FabricRoute Route { get; } = new(endpoint, options.IsSharedMemory);

    internal FabricWriter Writer { get; } = new(endpoint, options.NotifiesSeparately);

    internal byte[] Address { get; } = endpoint.Address();

    /// <summary>Registers the memory of a new session. Returns why that failed, or null.</summary>
    internal string? Open()
    {
        Writer.Reset();
        int result = Route.Register(link);
        if (result == 0)
        {
            result = Inboxes.Open();
        }

        return result == 0 ? null : FabricEndpoint.RegistrationText(result);
    }

    /// <summary>Adds the peer, and prepares the hello for it. Returns why that failed, or null.</summary>
    internal string? AddPeer(FabricSetup remote)
    {
        var hello = new FabricCell(remote.Epoch, 0, 0, 0, WriteKind.Hello);
        hello.Write(Route.Mirror.Span.Slice(InboxLayout.HelloAt, FabricCell.Bytes));
        return ExplainConnect(Route.Connect(remote));
    }

    internal static string? ExplainConnect(int result) => result == 0
        ? null
        : $"it cannot be reached at its advertised address: {FabricEndpoint.TextOf(result)}";

    /// <inheritdoc cref="FabricWriter.Write"/>
    /// <param name="session">Comes back, with the link's index, if the write fails.</param>
    internal int Write(FabricSetup remote, ulong session, int at, int length, WriteKind kind, int cell = 0)
    {
        NativeMethods.FabricWrite write = Route.WriteTo(remote, at, length);
        write.Token = (session << 8) | (uint)link;
        write.Data = new ImmediateData(remote.Link, kind, cell, (ushort)(remote.Epoch & 0xFFFF)).Pack();
        return Writer.Write(in write);
    }

    /// <summary>Call this before the endpoint is closed.</summary>
    internal void CloseRegions()
    {
        Inboxes.CloseAll();
        Route.CloseRegion();
    }

    /// <summary>Frees the memory. Call this after the endpoint is closed.</summary>
    public void Dispose()
    {
        Inboxes.Dispose();
        Route.Dispose();
    }
}
