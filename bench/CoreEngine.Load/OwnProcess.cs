using System;
using System.Diagnostics;
using System.IO;
using System.Reflection;

namespace CoreEngine.Load;

/// <summary>Starts this program again, for one of its hidden commands.</summary>
internal static class OwnProcess
{
    /// <summary>The child's input and output are redirected.</summary>
    internal static ProcessStartInfo For(params string[] arguments)
    {
        bool isHosted = Path.GetFileNameWithoutExtension(Environment.ProcessPath) == "dotnet";
        string[] all = isHosted ? [Assembly.GetExecutingAssembly().Location, .. arguments] : arguments;
        return new ProcessStartInfo(Environment.ProcessPath!, all)
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
        };
    }
}
