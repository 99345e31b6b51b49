/* MSI custom action (see packaging/msi.py). Runs the `lms-desktop.exe setup` command in CustomActionData and
   copies its output to the installer log. On failure, reports the last line as the error and triggers a rollback.
   https://learn.microsoft.com/windows/win32/msi/sending-messages-to-windows-installer-using-msiprocessmessage */
#include <windows.h>
#include <msi.h>
#include <msiquery.h>

#define MAX_LINE 4096

static void report(MSIHANDLE session, INSTALLMESSAGE kind, const wchar_t *text) {
    MSIHANDLE record = MsiCreateRecord(1);
    MsiRecordSetStringW(record, 0, L"[1]");
    MsiRecordSetStringW(record, 1, text);
    MsiProcessMessage(session, kind, record);
    MsiCloseHandle(record);
}

static void log_line(MSIHANDLE session, char *line, DWORD length, wchar_t *last) {
    while (length && (line[length - 1] == '\r' || line[length - 1] == '\n')) length--;
    if (!length) return;
    last[MultiByteToWideChar(CP_UTF8, 0, line, length, last, MAX_LINE - 1)] = 0;
    report(session, INSTALLMESSAGE_INFO, last);
}

__declspec(dllexport) UINT WINAPI Step(MSIHANDLE session) {
    static wchar_t command[MAX_LINE], last[MAX_LINE];
    static char line[MAX_LINE];
    DWORD size = MAX_LINE, length = 0, got, status = 1;
    char byte;
    SECURITY_ATTRIBUTES inherited = {sizeof inherited, NULL, TRUE};
    STARTUPINFOW start = {.cb = sizeof start, .dwFlags = STARTF_USESTDHANDLES};
    PROCESS_INFORMATION child;
    HANDLE output;

    MsiGetPropertyW(session, L"CustomActionData", command, &size);
    lstrcpyW(last, L"Setup failed because lms-desktop.exe could not be started.");
    if (!CreatePipe(&output, &start.hStdError, &inherited, 0)) return ERROR_INSTALL_FAILURE;
    SetHandleInformation(output, HANDLE_FLAG_INHERIT, 0);
    start.hStdOutput = start.hStdError;
    if (CreateProcessW(NULL, command, NULL, NULL, TRUE, CREATE_NO_WINDOW, NULL, NULL, &start, &child)) {
        CloseHandle(start.hStdError);
        while (ReadFile(output, &byte, 1, &got, NULL) && got) {
            if (length < MAX_LINE) line[length++] = byte;
            if (byte == '\n') {
                log_line(session, line, length, last);
                length = 0;
            }
        }
        log_line(session, line, length, last);
        WaitForSingleObject(child.hProcess, INFINITE);
        GetExitCodeProcess(child.hProcess, &status);
        CloseHandle(child.hProcess);
        CloseHandle(child.hThread);
    }
    CloseHandle(output);
    if (status == 0) return ERROR_SUCCESS;
    report(session, INSTALLMESSAGE_ERROR, last);
    return ERROR_INSTALL_FAILURE;
}
