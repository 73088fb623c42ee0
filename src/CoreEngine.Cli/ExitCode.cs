namespace CoreEngine.Cli;

/// <summary>The process exit codes.</summary>
internal static class ExitCode
{
    /// <summary>Success.</summary>
    internal const int Ok = 0;

    /// <summary>The command ran and found a fault, corruption or a violated property.</summary>
    internal const int Fault = 1;

    /// <summary>
    /// It did not run: an argument, a setting or a directory is invalid. The message says which and what to do.
    /// </summary>
    internal const int BadInput = 2;
}
