using System;
using System.IO;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Sockets;
using CoreEngine.IO.Transport;

namespace CoreEngine.Cli.Server;

/// <summary>One connection's TLS session, identity and permissions.</summary>
internal sealed class ClientLogin : IDisposable
{
    private const int FailuresMax = 5;
    private const int NameBytesMax = 1024;

    private readonly ServerState _server;
    private readonly LoopSocket _socket;
    private readonly SslStream? _tls;

    /// <summary>Why this connection gets nothing without a password although others do, or null.</summary>
    private readonly string? _denial;

    /// <summary>Closes a connection that would occupy a slot without ever logging in.</summary>
    private Timer? _deadline;
    private volatile bool _isHandshaking;
    private int _failures;

    /// <summary>The hash of the password that gave <see cref="Access"/>, if one did.</summary>
    private byte[]? _hash;

    /// <summary>The load of the files that did not list that password, at the last check.</summary>
    private long? _unlistedIn;

    internal ClientLogin(LoopSocket socket, ServerState server)
    {
        (_socket, _server, Id) = (socket, server, server.Counters.NextClientId());
        _denial = server.Security.ChecksUser ? CheckUser(socket.Socket, server) : null;
        Access = Anonymous;
        _isHandshaking = server.Security.HasTls;
        _tls = _isHandshaking ? new SslStream(socket, leaveInnerStreamOpen: true) : null;
        _deadline = _isHandshaking || Access == Access.None ? StartDeadline() : null;
    }

    internal Stream Stream => (Stream?)_tls ?? _socket;

    internal Access Access { get; private set; }

    internal long Id { get; }

    internal byte[]? Name { get; private set; }

    /// <summary>Any thread.</summary>
    internal bool IsHandshaking => _isHandshaking;

    internal bool HasFailedTooOften => _failures >= FailuresMax;

    /// <summary>The error reply while the connection has no access.</summary>
    internal string Required => _denial ?? "NOAUTH Authentication required.";

    private Access Anonymous => _denial is null ? _server.Security.Anonymous : Access.None;

    public void Dispose()
    {
        _deadline?.Dispose();
        _tls?.Dispose();
    }

    /// <exception cref="IOException">The handshake failed.</exception>
    internal async Task HandshakeAsync()
    {
        if (_tls is null)
        {
            return;
        }

        try
        {
            await _server.Security.RefreshAsync();

            // Signing takes up to milliseconds, for which the other clients must not wait.
            await Task.Run(() => _tls.AuthenticateAsServerAsync(
                new SslServerAuthenticationOptions { ServerCertificateContext = _server.Security.Certificate }));
        }
        catch (AuthenticationException error)
        {
            _server.Log(
                "tls",
                $"the TLS handshake with client {_socket.Socket.RemoteEndPoint} failed; it must use TLS and trust "
                + $"clientTlsCertificate: {error.GetBaseException().Message}");
            throw new IOException("The TLS handshake failed.", error);
        }

        _isHandshaking = false;
        Grant(Access);
    }

    /// <summary>A long name is truncated rather than refused, because 0.2.0 accepts any.</summary>
    internal void SetName(ReadOnlySpan<byte> name) =>
        Name = name.IsEmpty ? null : name[..int.Min(name.Length, NameBytesMax)].ToArray();

    /// <summary>A client that has not logged in cannot send RESET, so it cannot extend its deadline.</summary>
    internal void Reset()
    {
        (Access, Name, _hash) = (Anonymous, null, null);
        _deadline = Access == Access.None ? StartDeadline() : null;
    }

    internal Task CloseTlsAsync() => _tls?.ShutdownAsync() ?? Task.CompletedTask;

    /// <returns>The error reply if the connection may not run the command, or else null.</returns>
    internal string? Deny(CommandEntry? entry) => Access switch
    {
        Access.None when entry?.Code is not (CommandCode.Auth or CommandCode.Hello or CommandCode.Quit) => Required,
        Access.Data when entry?.Code == CommandCode.Admin =>
            "NOPERM CE.ADMIN needs the administration password; send AUTH, or use --password-file",
        _ => null,
    };

    /// <summary>Brings the passwords up to date for AUTH or HELLO.</summary>
    /// <returns>No error reply.</returns>
    internal async ValueTask<string?> RefreshAsync()
    {
        await _server.Security.RefreshAsync();
        return null;
    }

    /// <returns>The error reply, or null on success. A failure leaves the permissions as they were.</returns>
    /// <remarks>As in Redis, a default user without a password accepts any, if the client names that user.</remarks>
    internal string? Authenticate(ReadOnlySpan<byte> user, ReadOnlySpan<byte> password, bool isNamed = true)
    {
        if (_server.Security.Anonymous == Access.Admin)
        {
            return _denial ?? (isNamed && user.SequenceEqual("default"u8) ? null
                : "ERR AUTH called without any password configured; see clientPasswordFile and adminPasswordFile");
        }

        byte[] hash = SHA256.HashData(password);
        Access access = _server.Security.AccessOfHash(hash);
        if (user.SequenceEqual("default"u8) ? access != Access.None
            : user.SequenceEqual("admin"u8) && access == Access.Admin)
        {
            (_hash, _unlistedIn) = (hash, null);
            Grant(access);
            return null;
        }

        _failures++;
        _server.Log("auth", $"client {_socket.Socket.RemoteEndPoint} sent a wrong user name or password");
        return "WRONGPASS invalid username-password pair or user is disabled.";
    }

    /// <summary>Closes the connection if its password no longer gives its access.</summary>
    /// <remarks>That takes two loads in a row, because one may have caught the file half written.</remarks>
    internal void CheckPassword()
    {
        long load = _server.Security.Loads;
        bool isUnlisted = _hash is not null && _server.Security.AccessOfHash(_hash) < Access;
        if (isUnlisted && _unlistedIn < load)
        {
            _server.Log("revoked", "closed a connection, because its password is no longer in a readable file");
            _socket.Abort();
        }

        _unlistedIn = isUnlisted ? _server.Security.Loads : null;
    }

    private static string? CheckUser(Socket socket, ServerState server)
    {
        if (LocalUserRule.Check(socket.LocalEndPoint, socket.RemoteEndPoint) is not { } cause)
        {
            return null;
        }

        string text = "connection needs a password, because "
            + $"{LocalUserRule.Explain(cause, "connect as the server's user or root")}, or set "
            + "clientPasswordFile and adminPasswordFile, or remoteClientsInPlaintext if you trust every local user";
        if (cause != LocalUserRule.Closed)
        {
            server.Log("user", $"a client's {text}");
        }

        return $"DENIED this {text}";
    }

    private Timer StartDeadline() =>
        new(_ => _socket.Abort(), null, _server.Security.LoginTimeout, Timeout.InfiniteTimeSpan);

    private void Grant(Access access)
    {
        Access = access;
        if (access != Access.None)
        {
            _deadline?.Dispose();
        }
    }
}
