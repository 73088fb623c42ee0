// Goal: the fabric opens where the user said, and unencrypted data leaves loopback only on a trusted network.
// Method: options alone; nothing is bound or dialled.
using System;
using System.Net;
using CoreEngine.IO.Fabric;
using CoreEngine.IO.Tests.Transport;
using CoreEngine.IO.Transport;
using Xunit;

namespace CoreEngine.IO.Tests.Fabric;

public sealed class FabricSourceTests
{
    private const string Tcp = "tcp;ofi_rxm";

    [Theory]
    [InlineData(false, false, null, "Plaintext")]
    [InlineData(true, false, null, "None")]
    [InlineData(false, true, null, "None")]
    [InlineData(true, false, Tcp, "Fabric")]
    [InlineData(false, false, Tcp, "Fabric")]
    [InlineData(true, true, Tcp, "None")]
    [InlineData(true, true, "shm", "SharedMemory")]
    public void Loopback_is_required_unless_data_is_encrypted_or_the_network_trusted(
        bool hasTls, bool isTrusted, string? provider, string cause) =>
        Assert.Equal(cause, LoopbackRule.CauseOf(hasTls, isTrusted, provider).ToString());

    [Theory]
    [InlineData(Tcp, null, "10.0.0.1", " at 10.0.0.1")]
    [InlineData(Tcp, "10.1.0.1", "0.0.0.0", " at 10.1.0.1")]
    [InlineData("verbs;ofi_rxm", "mlx5_77", "0.0.0.0", " on 'mlx5_77'")]
    [InlineData("efa", null, "0.0.0.0", "")]
    public void The_interface_is_an_address_or_a_domain(string provider, string? name, string listen, string place) =>
        Assert.Equal(place, Find(new FabricOptions(provider, name), listen, isTrusted: true).ToString());

    [Theory]
    [InlineData(null, "0.0.0.0", true, "set FabricInterface")]
    [InlineData("::", "10.0.0.1", true, "set FabricInterface")]
    [InlineData("10.1.0.1", "127.0.0.1", false, "set TrustedNetwork")]
    [InlineData("mlx5_77", "127.0.0.1", false, "set TrustedNetwork")]
    public void An_unusable_source_is_refused(string? name, string listen, bool isTrusted, string remedy) =>
        Assert.Contains(
            remedy,
            Assert.Throws<InvalidOperationException>(() => Find(new(Tcp, name), listen, isTrusted)).Message,
            StringComparison.Ordinal);

    private static FabricSource Find(FabricOptions fabric, string listen, bool isTrusted)
    {
        using var rig = new TransportRig(1, 101);
        TransportOptions options = rig.Options with
        {
            Listen = new IPEndPoint(IPAddress.Parse(listen), 7100),
            TrustedNetwork = isTrusted,
            FabricProvider = fabric.Provider,
        };
        return FabricSource.Find(fabric, options);
    }
}
