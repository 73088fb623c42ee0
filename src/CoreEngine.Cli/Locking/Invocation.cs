using System;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Text;

namespace CoreEngine.Cli.Locking;

/// <summary>How to start a program. Each character of a string is one byte, because they need not be UTF-8.</summary>
/// <param name="OpenFiles">The soft limit on file descriptors; null keeps this process's.</param>
internal sealed record Invocation(string[] Command, string[] Variables, nuint? OpenFiles = null)
{
    /// <summary>The launcher script saves here what its shell and the runtime change: the soft limit on file
    /// descriptors, a space, and the environment in Base64 or "-" if it is too large.</summary>
    private const string Saved = "COREENGINE_CALLER";

    /// <summary>Returns the program after <c>--</c> as this process's caller would have started it.</summary>
    /// <param name="parsed">The program and its arguments, as the runtime has decoded them.</param>
    internal static Invocation OfCaller(string[] parsed, string variable, string value)
    {
        // Arguments from a response file are not on the command line.
        string[] raw = [.. Split(File.ReadAllBytes("/proc/self/cmdline")).SkipWhile(static it => it != "--").Skip(1)];
        string[] command = raw.Length == parsed.Length
            ? raw
            : Array.ConvertAll(parsed, static word => Encoding.Latin1.GetString(Encoding.UTF8.GetBytes(word)));
        string[] saved = (Environment.GetEnvironmentVariable(Saved) ?? "").Split(' ');
        byte[] environment = saved is [_, var text] && System.Buffers.Text.Base64.IsValid(text)
            ? Convert.FromBase64String(text)
            : File.ReadAllBytes("/proc/self/environ");
        string[] kept =
            Array.FindAll(Split(environment), it => it.Split('=')[0] is not Saved and var name && name != variable);
        nuint? limit = nuint.TryParse(saved[0], CultureInfo.InvariantCulture, out nuint soft) ? soft : null;
        return new Invocation(command, [.. kept, $"{variable}={value}"], limit);
    }

    private static string[] Split(byte[] terminated) => Encoding.Latin1.GetString(terminated).Split('\0')[..^1];
}
