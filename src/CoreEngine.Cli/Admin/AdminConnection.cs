using System;
using System.CommandLine;
using System.CommandLine.Parsing;
using System.IO;
using System.Net;
using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Config;
using CoreEngine.Cli.Resp;
using CoreEngine.Cli.Server;
using CoreEngine.IO.Transport.Tls;

namespace CoreEngine.Cli.Admin;

/// <summary>The options with which <c>admin</c> and <c>backup</c> reach a replica.</summary>
internal static class AdminConnection
{
    internal const string PasswordVariable = "COREENGINE_PASSWORD";

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    private static readonly Option<string> Connect =
        Syntax.Required<string>("--connect", "A replica's client address, as HOST:PORT.");

    private static readonly Option<string> Address = new("--connect", "--url")
    {
        Description = "A server's client address as HOST:PORT, or the URL of a service that calls MapCoreEngineAdmin.",
        Required = true,
        Recursive = true,
    };

    private static readonly Option<bool> Tls = new("--tls")
    {
        Description = "Uses TLS with the system's trusted roots.",
        Recursive = true,
    };

    private static readonly Option<string?> Trust = Text("--tls-trust", "Uses TLS with the roots in this PEM file.");
    internal static readonly Option<string?> Name =
        Text("--tls-name", "Uses TLS and expects this name in the certificate. Default: the host of --connect.");
    private static readonly Option<string?> PasswordFile =
        Text("--password-file", "A file with the password. Default: $COREENGINE_PASSWORD.");
    internal static readonly Option<string?> TokenFile =
        Text("--token-file", "With a URL: a file with the bearer token. Default: $COREENGINE_TOKEN.");
    internal static readonly Option<bool> AllowHttp = new("--allow-http")
    {
        Description = "With a URL: sends the token without encryption to another host than this one.",
        Recursive = true,
    };

    /// <summary>For a command that also reaches hosted services.</summary>
    internal static Command AddUrlOptions(Command command)
    {
        Array.ForEach<Option>([Address, TokenFile, AllowHttp], command.Add);
        return AddLoginOptions(command);
    }

    internal static string AddressOf(ParseResult parsed) => parsed.GetRequiredValue<string>(Connect.Name);

    internal static bool IsUrl(ParseResult parsed) => parsed.GetResult(Address)?.IdentifierToken?.Value == "--url"
        || AddressOf(parsed).Contains("://", StringComparison.Ordinal);

    /// <exception cref="BadInputException">One of the options was given.</exception>
    internal static void Refuse(ParseResult parsed, string target, params string[] options)
    {
        if (Array.Find(options, name => parsed.GetResult(name) is OptionResult { Implicit: false }) is { } given)
        {
            throw new BadInputException($"{given}: does not apply to {target}");
        }
    }

    internal static Command AddOptions(Command command)
    {
        command.Add(Connect);
        return AddLoginOptions(command);
    }

    /// <summary>For a command that has its own option for the address.</summary>
    internal static Command AddLoginOptions(Command command)
    {
        Array.ForEach<Option>([Tls, Trust, Name, PasswordFile], command.Add);
        return command;
    }

    /// <exception cref="BadInputException">An option, the certificate or the password is wrong.</exception>
    /// <exception cref="IOException">The replica is unreachable.</exception>
    internal static Task<RespConnection> OpenAsync(ParseResult parsed, CancellationToken stop)
    {
        Refuse(parsed, "the key-value server", TokenFile.Name, AllowHttp.Name, "--group");
        return IsUrl(parsed)
            ? throw new BadInputException("a hosted service does not have this command; it needs --connect HOST:PORT")
            : OpenAsync(parsed, AddressOf(parsed), stop);
    }

    /// <inheritdoc cref="OpenAsync(ParseResult, CancellationToken)"/>
    internal static async Task<RespConnection> OpenAsync(ParseResult parsed, string address, CancellationToken stop)
    {
        IPEndPoint endpoint = EndpointText.Resolve(Connect.Name, address);
        SslClientAuthenticationOptions? tls = TlsOf(parsed, address[..address.LastIndexOf(':')].Trim(' ', '[', ']'));
        string? password = SecretOf(parsed, PasswordFile, PasswordVariable);
        RespConnection connection = await RespConnection.ConnectAsync(endpoint, Timeout, stop);
        try
        {
            await LogInAsync(connection, tls, password).WaitAsync(stop);
            return connection;
        }
        catch
        {
            connection.Dispose();
            throw;
        }
    }

    /// <summary>The first secret of the option's file, or else the variable, trimmed like a line of a file.</summary>
    internal static string? SecretOf(ParseResult parsed, Option<string?> file, string variable) =>
        parsed.GetValue(file) is { } path
            ? ClientSecurity.ReadPasswords(file.Name, path)[0]
            : Environment.GetEnvironmentVariable(variable)?.Trim();

    private static Option<string?> Text(string name, string description) =>
        new(name) { Description = description, Recursive = true };

    internal static SslClientAuthenticationOptions? TlsOf(ParseResult parsed, string host)
    {
        var options = new SslClientAuthenticationOptions { TargetHost = parsed.GetValue(Name) ?? host };
        if (parsed.GetValue(Trust) is not { } path)
        {
            return parsed.GetValue(Tls) || parsed.GetValue(Name) is not null ? options : null;
        }

        try
        {
            X509Certificate2Collection roots = CredentialReader.CertificatesOf(path, CredentialFiles.ReadOne(path));
            options.CertificateChainPolicy = Credentials.PolicyOf(roots);
            return options;
        }
        catch (CredentialException error)
        {
            throw new BadInputException($"{Trust.Name}: {error.Message}", error);
        }
    }

    private static async Task LogInAsync(
        RespConnection connection, SslClientAuthenticationOptions? tls, string? password)
    {
        try
        {
            await (tls is null ? Task.CompletedTask : connection.StartTlsAsync(tls));
        }
        catch (Exception error) when (error is AuthenticationException or OperationCanceledException)
        {
            throw new BadInputException(
                $"the TLS handshake failed ({connection.Describe(error)}); check --tls-trust and --tls-name, and that "
                + "the replica sets clientTlsCertificate",
                error);
        }

        if (!string.IsNullOrEmpty(password)
            && await connection.CallAsync("AUTH", password) is { Type: RespReplyType.Error } reply)
        {
            throw new BadInputException($"the replica rejected the password: {reply.String}");
        }
    }
}
